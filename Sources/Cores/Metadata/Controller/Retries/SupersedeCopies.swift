import Model

/// Runs before a resent request is decided, so that an earlier copy that is still under way has no effect. If the request changes
/// nothing, it leaves no receipt of its own, and that copy could undo what the client does after the response.
public struct SupersedeCopies: ControllerRequest {
  public typealias Response = Void

  private let id: KafkaUUID
  private let number: Int32

  /// - Parameter number: of this copy, from 0.
  public init(of requestID: KafkaUUID, before number: Int32) {
    // Under an ID of its own, because an earlier release would take the item for a part of the request.
    (self.id, self.number) = (KafkaUUID(high: ~requestID.high, low: requestID.low), number)
  }

  /// Whether a later copy has arrived.
  public func isSuperseded(in image: MetadataImage) -> Bool { image.receipts[self.id].contains { $0.number > self.number } }

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Void> {
    if self.isSuperseded(in: state.image) { throw ApiError(.requestTimedOut, "The request was sent again.") }
    let item: RequestReceipt.Item = .init(number: self.number)
    return Decision(state.image.receipts[self.id].contains(item) ? [] : [.receipt(RequestReceipt(requestID: self.id, items: [item]))], ())
  }
}
