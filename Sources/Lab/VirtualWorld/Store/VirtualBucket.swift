import Base
import Environment
import NIOCore
import Synchronization

/// An S3 bucket in memory. It outlives the processes that use it, and draws its faults from a generator of its own.
public final class VirtualBucket: Sendable {
  public enum Event: Sendable {
    case written(key: String)
    case deleted(key: String)
    case rangeRead(isCorrupt: Bool)
    case rejected(ObjectStoreError.Kind)
    case responseLost
    case arrivedLate
  }

  private struct State: Sendable {
    var generator: SeededGenerator
    var objects: [String: StoredObject] = [:]
    var faults: StoreFaults = StoreFaults()
    var outages: [Int?: ObjectStoreError.Kind] = [:]
    var observer: (@Sendable (Event) -> Void)?
  }

  public static let url: String = "s3://virtual"
  private let state: Mutex<State>

  public init(seed: UInt64) { self.state = Mutex(State(generator: SeededGenerator(seed: seed))) }

  public var faults: StoreFaults {
    get { self.state.withLock { $0.faults } }
    set { self.state.withLock { $0.faults = newValue } }
  }

  /// Fails the requests of one machine, or of all, with `kind`. Nil ends that.
  public func setOutage(_ kind: ObjectStoreError.Kind?, for machine: Int? = nil) { self.state.withLock { $0.outages[machine] = kind } }

  /// `observer` runs after each event, and may read the bucket.
  public func observe(_ observer: @escaping @Sendable (Event) -> Void) { self.state.withLock { $0.observer = observer } }

  public func contents(of key: String) -> ByteBuffer? { self.state.withLock { $0.objects[key]?.bytes } }

  /// In ascending order.
  public func keys(in directory: String) -> [String] { self.state.withLock { $0.objects.keys.filter { $0.hasPrefix(directory) } }.sorted() }

  /// Frees the objects, also while a reference cycle keeps the bucket.
  public func erase() { self.state.withLock { $0.objects = [:] } }

  // MARK: - Requests

  func outage(for machine: Int) -> ObjectStoreError.Kind? { self.state.withLock { $0.outages[machine] ?? $0.outages[nil] } }
  func report(_ event: Event) { self.state.withLock { $0.observer }?(event) }
  func happens(_ share: Int) -> Bool { share > 0 && self.draw(1...100) <= share }
  func draw(_ range: ClosedRange<Int64>) -> Int64 { self.state.withLock { Int64.random(in: range, using: &$0.generator) } }

  func get(_ key: String, range: Range<Int>?) -> Result<StoredObject, ObjectStoreError> {
    guard let object = self.state.withLock({ $0.objects[key] }) else { return .failure(.init(.notFound, "\(key) does not exist")) }
    guard let range = range?.clamped(to: 0..<object.bytes.readableBytes) else { return .success(object) }
    if range.isEmpty { return .failure(.init(.corrupt, "\(key) ends before the range")) }
    var bytes: ByteBuffer = object.bytes.getSlice(at: range.lowerBound, length: range.count)!
    let isCorrupt: Bool = self.happens(self.faults.corruptShare)
    if isCorrupt {
      let position: Int = Int(self.draw(0...Int64(range.count - 1)))
      bytes.setInteger(bytes.readableBytesView[position] ^ UInt8(1) << self.draw(0...7), at: position)
    }
    self.report(.rangeRead(isCorrupt: isCorrupt))
    return .success(StoredObject(bytes, version: ObjectVersion("")))
  }

  func put(_ key: String, _ bytes: ByteBuffer, if condition: WriteCondition) -> Result<ObjectVersion, ObjectStoreError> {
    guard condition == .always || condition == WriteCondition(replacing: self.state.withLock { $0.objects[key]?.version }) else {
      return .failure(.init(.conflict, "the condition on \(key) does not hold"))
    }
    // As in S3, equal contents have equal versions.
    let version: ObjectVersion = ObjectVersion("\(bytes.readableBytes)-\(bytes.withUnsafeReadableBytes { CRC32C.checksum($0) })")
    self.state.withLock { $0.objects[key] = StoredObject(bytes.slice(), version: version) }
    self.report(.written(key: key))
    return .success(version)
  }

  /// A token is the greatest key so far, so deletions do not shift later pages.
  func list(_ directory: String, token: String?) -> ObjectPage {
    let rest: [String] = self.keys(in: directory).filter { $0 > token ?? "" }
    let count: Int = self.faults.pageKeyCountMax.map { Int(self.draw(0...Int64($0))) } ?? ObjectPage.keyCountMax
    let page: ArraySlice<String> = rest.prefix(count)
    return ObjectPage(
      keys: self.state.withLock { page.shuffled(using: &$0.generator) },
      nextToken: count > rest.count ? nil : page.last ?? token ?? directory)
  }

  func delete(_ keys: [String]) {
    for key in keys where self.state.withLock({ $0.objects.removeValue(forKey: key) != nil }) { self.report(.deleted(key: key)) }
  }
}
