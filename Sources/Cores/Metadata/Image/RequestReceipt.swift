import Model

/// Records which parts of a forwarded request were applied, so that any controller can recognize a retry.
public struct RequestReceipt: Sendable, Hashable {
  /// A topic, partition, config resource or node. Each request type defines the meaning of the fields.
  public struct Item: Sendable, Hashable {
    public var name: String
    public var number: Int32
    public var topicID: KafkaUUID

    public init(name: String = "", number: Int32 = 0, topicID: KafkaUUID = .zero) {
      (self.name, self.number, self.topicID) = (name, number, topicID)
    }
  }

  public var requestID: KafkaUUID
  public var items: [Item]

  public init(requestID: KafkaUUID, items: [Item]) { (self.requestID, self.items) = (requestID, items) }
}

/// The most recent receipts. Eviction depends only on the log, so all nodes keep the same ones.
public struct RequestReceipts: Sendable, Hashable {
  static let countMax = 4_096
  static let itemCountMax = 20_000

  /// Oldest first.
  public private(set) var all: [RequestReceipt] = []
  private var itemCount = 0

  /// The items of all receipts of one request.
  public subscript(requestID: KafkaUUID) -> [RequestReceipt.Item] { self.all.filter { $0.requestID == requestID }.flatMap { $0.items } }

  mutating func append(_ receipt: RequestReceipt) {
    self.all.append(receipt)
    self.itemCount += receipt.items.count
    while self.all.count > Self.countMax || self.itemCount > Self.itemCountMax {
      self.itemCount -= self.all.removeFirst().items.count
    }
  }
}
