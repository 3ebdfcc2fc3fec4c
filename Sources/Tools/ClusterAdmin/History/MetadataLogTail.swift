import KafkaClient
import Records

/// Follows the metadata log of a running cluster: first all there is, then what comes. It goes on from where it was when the broker it
/// reads from is lost.
package struct MetadataLogTail {
  private var reader: MetadataLogReader
  package private(set) var history = ClusterHistory()

  package init(_ admin: KafkaAdmin) { self.reader = MetadataLogReader(admin) }

  /// Reads up to what is committed now. `body` hears of every event.
  package mutating func catchUp(_ body: (ClusterHistory.Entry) -> Void) async throws {
    while try await self.step(wait: .zero, body) {}
  }

  /// Waits for news, up to `wait`. False if there is none, or the end is reached with what came.
  @discardableResult
  package mutating func step(wait: Duration, _ body: (ClusterHistory.Entry) -> Void) async throws -> Bool {
    let page: MetadataLogReader.Page
    do throws(KafkaError) { page = try await self.reader.next(wait: wait) } catch { throw Self.explained(error) }
    switch page {
    case .snapshot(let batches, let end):
      try self.history.load(snapshot: batches, endOffset: end)
      return true
    case .batches(let batches, let watermark):
      for batch in batches { try self.history.take(batch, body) }
      return !batches.isEmpty && self.history.endOffset < watermark
    }
  }

  /// Whether an error means that this cluster's brokers never serve the log.
  static func isNotServed(_ error: KafkaError) -> Bool {
    // UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID, INVALID_TOPIC_EXCEPTION
    if case .broker(let code, _) = error.kind { return [3, 100, 17].contains(code) }
    return error.kind == .unsupportedVersion
  }

  private static func explained(_ error: KafkaError) -> any Error {
    if error.isAuthorizationFailure { return MetadataLogNotServed(reason: error.message, isDenied: true) }
    guard Self.isNotServed(error) else { return error }
    if case .broker(_, let name) = error.kind { return MetadataLogNotServed(reason: name) }
    return MetadataLogNotServed(reason: error.message)
  }
}

/// The brokers of this cluster do not let clients read the metadata log.
package struct MetadataLogNotServed: Error, CustomStringConvertible {
  var reason: String
  var isDenied: Bool = false
  package var description: String {
    if self.isDenied {
      return "not authorized to read the metadata log: requires DESCRIBE and DESCRIBE_CONFIGS on the cluster and on all topics"
    }
    return """
    the brokers of this cluster do not let clients read the metadata log (\(self.reason)); only Apus brokers do. Run `apus cluster \
    explain` on a node with --log-dir DIR to read its data directory instead
    """
  }
}
