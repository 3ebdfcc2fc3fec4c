import CommandSupport
import KafkaClient
import NIOCore
import NIOPosix

/// Whether this machine reaches the cluster as its clients must: at the addresses that the brokers themselves name.
enum ClusterCheck {
  struct Attempt: Hashable {
    var broker: BrokerDescription
    /// Nil: it answered.
    var failure: String?
    var milliseconds = 0.0
  }

  static func all(_ configuration: ClientConfiguration) async -> [Finding] {
    let admin = KafkaAdmin(configuration)
    defer { Task { await admin.close() } }
    let asked = configuration.bootstrap.map { "\($0)" }.joined(separator: ", ")
    do throws(KafkaError) {
      let cluster = try await admin.describeCluster()
      var findings = [Finding.good("cluster", "\(cluster.id ?? "(no cluster id)") is reachable at \(asked)")]
      for broker in cluster.brokers {
        findings.append(Self.finding(await Self.attempt(broker, configuration), bootstrap: configuration.bootstrap))
      }
      return findings
    } catch {
      let fix = "start a node with `apus start`, or set its address with --bootstrap HOST:PORT"
      return [.bad("cluster", "no broker is reachable at \(asked): \(error)", fix: fix)]
    }
  }

  private static func attempt(_ broker: BrokerDescription, _ configuration: ClientConfiguration) async -> Attempt {
    let start = ContinuousClock.now
    do {
      // It asks for the versions, so that something that is no broker fails as well.
      let loop = MultiThreadedEventLoopGroup.singleton.next()
      let connection = try await BrokerConnection.connect(to: broker.address, configuration, on: loop).get()
      let took = (ContinuousClock.now - start) / .milliseconds(1)
      try? await connection.eventLoop.submit { connection.close(KafkaError(.closed, "the connectivity check finished")) }.get()
      return Attempt(broker: broker, milliseconds: took)
    } catch {
      return Attempt(broker: broker, failure: "\(error)")
    }
  }

  static func finding(_ attempt: Attempt, bootstrap: [BrokerAddress]) -> Finding {
    let (subject, address) = ("broker \(attempt.broker.id)", attempt.broker.address)
    guard let failure = attempt.failure else {
      return .good(subject, "reachable at advertised address \(address) in \(Readable.fixed(attempt.milliseconds, 1)) ms")
    }
    // Clients elsewhere would look for it on their own machine.
    let pointsHome = Self.isLoopback(address.host) && !bootstrap.contains { Self.isLoopback($0.host) }
    return .bad(
      subject, "unreachable at advertised address \(address): \(failure)",
      fix: "if the broker is running, set its advertised.listeners to an address that clients can reach"
        + (pointsHome ? " (\(address.host) is a loopback address)" : "")
        + ", and check firewalls; `apus cluster status` shows whether it is running")
  }

  private static func isLoopback(_ host: String) -> Bool { host == "localhost" || host == "::1" || host.hasPrefix("127.") }
}
