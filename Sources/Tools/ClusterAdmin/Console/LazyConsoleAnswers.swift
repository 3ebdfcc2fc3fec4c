import Console
import JSON
import KafkaClient
import Observability
import SchemaRegistry
import Synchronization

/// Becomes a client of the cluster with the first question: a node that nobody looks at keeps no connections for it.
package final class LazyConsoleAnswers: Sendable {
  /// Each may take some megabytes.
  private static let openMax = 16
  /// Over all users.
  private static let openCount = Atomic(0)
  private let answers = Mutex<ConsoleAnswers?>(nil)
  private let bootstrap: @Sendable () -> [BrokerAddress]
  private let secure: @Sendable (inout ClientConfiguration) -> Void

  /// - Parameters:
  ///   - secure: sets the client's TLS and SASL.
  ///   - bootstrap: brokers to ask; empty while none is known.
  package init(
    secure: @escaping @Sendable (inout ClientConfiguration) -> Void = { _ in }, _ bootstrap: @escaping @Sendable () -> [BrokerAddress]
  ) {
    (self.secure, self.bootstrap) = (secure, bootstrap)
  }

  private var current: ConsoleAnswers? {
    self.answers.withLock { answers in
      if let answers { return answers }
      let brokers = self.bootstrap()
      if brokers.isEmpty { return nil }
      var configuration = ClientConfiguration(bootstrap: brokers, clientID: "apus-console")
      (configuration.connectTimeout, configuration.requestTimeout) = (.seconds(2), .seconds(5))
      (configuration.operationTimeout, configuration.unreachableTimeout) = (.seconds(10), .seconds(2))
      self.secure(&configuration)
      answers = ConsoleAnswers(configuration)
      return answers
    }
  }

  /// Nil while no broker is known.
  var admin: KafkaAdmin? { self.current?.admin }

  package func answer(_ question: ConsoleQuestion, registry: RegistryClient?) async throws(ConsoleRefusal) -> JSONValue {
    defer { Self.openCount.subtract(1, ordering: .relaxed) }
    guard Self.openCount.add(1, ordering: .relaxed).newValue <= Self.openMax else {
      throw ConsoleRefusal(503, "too many concurrent requests (limit \(Self.openMax)); retry later")
    }
    guard let answers = self.current else { throw ConsoleRefusal(503, "no broker has registered with the cluster yet") }
    return try await answers.answer(question, registry: registry)
  }

  package func groupLagMetrics(
    groups: @escaping @Sendable () -> [GroupProgress], localRange: @escaping @Sendable (TopicPartition) -> OffsetRange?
  ) -> @Sendable (Bool, Bool) -> [MetricFamily] {
    let lag = GroupLag(groups: groups, localRange: localRange) { self.admin }
    return lag.families(byPartition:withKafkaNames:)
  }

  package func lags(of groups: [GroupProgress], localRange: (TopicPartition) -> OffsetRange?) async -> [(group: String, lag: Int64?)] {
    guard !groups.isEmpty, let admin = self.admin else { return groups.map { ($0.group, nil) } }
    var reader: LagReader = LagReader(readsTimes: false)
    return zip(groups, await reader.read(groups, admin, localRange: localRange).rows).map { group, rows in
      (group.group, GroupLag.readings(of: [group], [rows], now: 0).first?.recordCount)
    }
  }

  package func releaseResources() { self.answers.withLock { $0 = nil } }

  package func close() async { await self.answers.withLock { $0 }?.close() }
}
