import Model

/// An admin request that a broker sends again when it loses the response, for example in a controller failover.
public protocol RetriableRequest: ControllerRequest {
  /// Whether the receipt is written ahead of a change that can take several batches. It then proves only that the change was needed.
  static var writesReceiptAhead: Bool { get }

  /// Decides the request. Items that an earlier attempt applied succeed without being applied again.
  func decide(on state: ControllerMachine, nextOffset: Offset, applied: [RequestReceipt.Item]) throws(ApiError) -> Decision<Response>

  /// The items that succeeded.
  func appliedItems(in response: Response) -> [RequestReceipt.Item]
}

extension RetriableRequest {
  public static var writesReceiptAhead: Bool { false }

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Response> {
    try self.decide(on: state, nextOffset: nextOffset, applied: [])
  }
}

/// Applies a request at most once, however often it arrives with the same ID.
///
/// The receipt is committed together with the change, so a new controller has both or neither. Items that failed changed nothing and are
/// decided again.
public struct Deduplicated<Request: RetriableRequest>: ControllerRequest {
  public typealias Response = Request.Response

  /// A receipt that is written ahead is split, so that it fits into small segments like the change itself.
  private static var partItemCount: Int { 16 }

  private let request: Request
  private let id: KafkaUUID

  /// - Parameters:
  ///   - request: the request to decide.
  ///   - id: `.zero` if the sender gave none. The request is then decided without a receipt.
  public init(_ request: Request, id: KafkaUUID) { (self.request, self.id) = (request, id) }

  public func schedule(on state: ControllerMachine) -> RequestSchedule { self.request.schedule(on: state) }

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Response> {
    if self.id == .zero || mutates(state.mutant, .retryIsDecidedAgain) {
      return try self.request.decide(on: state, nextOffset: nextOffset)
    }
    let applied = state.image.receipts[self.id]
    var decision = try self.request.decide(on: state, nextOffset: nextOffset, applied: applied)
    let known = Set(applied)
    let items = self.request.appliedItems(in: decision.response).filter { !known.contains($0) }.prefix(RequestReceipts.itemCountMax)
    if Request.writesReceiptAhead {
      let parts = stride(from: 0, to: items.count, by: Self.partItemCount).map { items[$0...].prefix(Self.partItemCount) }
      decision.records.insert(contentsOf: parts.map { .receipt(RequestReceipt(requestID: self.id, items: Array($0))) }, at: 0)
    } else if !decision.isEmpty {
      decision.append(RequestReceipt(requestID: self.id, items: Array(items)))
    }
    return decision
  }
}
