import Console
import JSON
import KafkaClient
import Observability
import SchemaRegistry

/// The admin client behind a node's web console and its consumer lag metrics.
///
/// The implementation shares code with the commands. The executable passes it in, so that editing a command does not recompile this target.
package protocol ConsoleBackend: Sendable {
  typealias LagMetrics = @Sendable (_ byPartition: Bool, _ withKafkaNames: Bool) -> [MetricFamily]

  /// - Parameters:
  ///   - secure: sets the client's TLS and SASL.
  ///   - bootstrap: returns the brokers to connect to; empty while none is registered.
  init(secure: @escaping @Sendable (inout ClientConfiguration) -> Void, _ bootstrap: @escaping @Sendable () -> [BrokerAddress])

  func answer(_ question: ConsoleQuestion, registry: RegistryClient?) async throws(ConsoleRefusal) -> JSONValue

  /// Returns a function that reports the lag of `groups`.
  ///
  /// - Parameter localRange: nil for a partition that this node does not lead.
  func groupLagMetrics(
    groups: @escaping @Sendable () -> [GroupProgress], localRange: @escaping @Sendable (TopicPartition) -> OffsetRange?
  ) -> LagMetrics

  /// In records; nil where it is not known. Reads no records.
  func lags(of groups: [GroupProgress], localRange: (TopicPartition) -> OffsetRange?) async -> [(group: String, lag: Int64?)]

  /// Drops the connections and caches once running requests have ended. The next request creates them again.
  func releaseResources()

  func close() async
}
