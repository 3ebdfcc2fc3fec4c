import Base
import ConfigCore
import Model
import NIOCore
import Records
import Synchronization

/// What this broker knows of `_schemas`, for the topics that validate schema IDs. The server reads that topic and publishes it here.
public final class KnownSchemas: Sendable {
  public typealias Lookup = @Sendable (SchemaTag, _ subjects: [String]) -> Bool
  /// Reads to the topic's present end, publishes, and then reports why it could not. It does so soon, and on a thread that may append.
  public typealias Refresh = @Sendable (_ done: @escaping @Sendable (_ failure: String?) -> Void) -> Void

  /// Why a producer may not append a batch to `_schemas`, or else whether the batch was compared with that topic.
  public typealias Verdict = Result<Bool, ApiError>
  /// Judges a batch for `_schemas`, which ends at `end`. It does so soon, and on a thread that may append.
  public typealias Review =
    @Sendable (_ clientID: String?, _ connectionID: UInt64, _ batch: ByteBuffer, _ end: Int64, @escaping @Sendable (Verdict) -> Void)
    -> Void

  /// The client ID of that reader, and of the registry.
  public static let clientID: String = "apus-schema-registry"

  /// The IDs that have passed for one topic's keys or values. The subjects' versions bound them.
  private final class Passed: Sendable {
    let state: Mutex<(generation: Int, tags: Set<SchemaTag>)> = Mutex((0, []))
  }

  private struct Source {
    var lookup: Lookup?
    var refresh: Refresh?
  }

  private let source: Mutex<Source> = Mutex(Source())
  let review: Mutex<Review?> = Mutex(nil)
  private let generation: Atomic<Int> = Atomic(0)
  private let needed: Atomic<Bool> = Atomic(false)

  /// Whether any topic has asked for validation since the start.
  var isNeeded: Bool { self.needed.load(ordering: .relaxed) }

  /// It is first called when a topic asks for validation, also on a broker that does not lead the topic yet.
  public func connect(_ refresh: @escaping Refresh) {
    self.source.withLock { $0.refresh = refresh }
    if self.isNeeded { refresh { _ in } }
  }

  public func reviewWrites(_ review: @escaping Review) { self.review.withLock { $0 = review } }

  public func publish(_ lookup: @escaping Lookup) {
    // Freeing a large registry must not hold the lock.
    let former: Source = self.source.withLock { source in exchange(&source, with: Source(lookup: lookup, refresh: source.refresh)) }
    withExtendedLifetime(former) { _ = self.generation.add(1, ordering: .releasing) }
  }

  func refresh(_ done: @escaping @Sendable (String?) -> Void) {
    if let reader = self.source.withLock({ $0.refresh }) { reader(done) } else { done("the broker is starting") }
  }

  /// Nil if the topic does not validate.
  func rules(for topic: String, _ config: TopicConfig) -> SchemaIDCheck.Rules? {
    guard config.validatesKeys || config.validatesValues else { return nil }
    if !self.needed.exchange(true, ordering: .sequentiallyConsistent) { self.refresh { _ in } }
    return SchemaIDCheck.Rules(
      key: config.validatesKeys ? self.rule(config.keySubjects.isEmpty ? [topic + "-key"] : config.keySubjects) : nil,
      value: config.validatesValues ? self.rule(config.valueSubjects.isEmpty ? [topic + "-value"] : config.valueSubjects) : nil)
  }

  private func rule(_ subjects: [String]) -> SchemaIDCheck.Rule {
    let passed: Passed = Passed()
    return SchemaIDCheck.Rule(subjects: String(subjects.joined(separator: " or ").unicodeScalars.prefix(300))) { tag in
      let generation: Int = self.generation.load(ordering: .acquiring)
      return passed.state.withLock { state in
        if state.generation != generation { state = (generation, []) }
        return state.tags.contains(tag) || self.source.withLock { $0.lookup?(tag, subjects) } == true && state.tags.insert(tag).inserted
      }
    }
  }
}
