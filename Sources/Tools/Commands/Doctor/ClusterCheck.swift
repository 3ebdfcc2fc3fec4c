import ClusterAdmin
import CommandSupport
import KafkaClient

/// Whether this machine reaches the cluster as its clients must: at the addresses that the brokers themselves name.
/// Also reports the problems that `apus cluster status` finds.
enum ClusterCheck {
  struct Attempt: Hashable {
    var broker: BrokerDescription
    /// Nil: it answered.
    var failure: String?
    var milliseconds = 0.0
  }

  static func all(_ configuration: ClientConfiguration, probeTimeout: Duration = LivenessProber.defaultTimeout) async -> [Finding] {
    let asked = configuration.bootstrap.map { "\($0)" }.joined(separator: ", ")
    do throws(KafkaError) {
      let state = try await ClusterState.gather(configuration, probeTimeout: probeTimeout)
      let place: String = configuration.bootstrap.count > 1 ? "one or more of \(asked)" : asked
      var findings = Self.disks(state) + [Finding.good("cluster", "\(state.cluster.id ?? "(no cluster id)") is reachable at \(place)")]
      for broker in state.cluster.brokers where broker.isFenced != true {
        let milliseconds = (state.latencies[broker.id] ?? .zero) / .milliseconds(1)
        let attempt = Attempt(broker: broker, failure: state.probeFailures[broker.id], milliseconds: milliseconds)
        findings.append(Self.finding(attempt, bootstrap: configuration.bootstrap))
      }
      let fencings = await RepeatedFencings.gather(state, configuration, timeout: probeTimeout)
      return findings + Self.health(state) + Self.stability(fencings)
    } catch {
      if error.isAuthenticationFailure { return [.bad("cluster", "\(error)", fix: "check --command-config, or --tls-ca and --username")] }
      if error.isAuthorizationFailure { return [.bad("cluster", "\(error)", fix: "grant the permission with `apus acl add`")] }
      let fix = "start a node with `apus start`, or set its address with --bootstrap HOST:PORT"
      return [.bad("cluster", "no broker is reachable at \(asked): \(error)", fix: fix)]
    }
  }

  /// The brokers' log directories that have enough space. `health` reports the others.
  private static func disks(_ state: ClusterState) -> [Finding] {
    state.inspections.sorted { $0.key < $1.key }.flatMap { id, inspection in
      inspection.directories.filter { !$0.isOffline && !$0.isFull && !$0.isAlmostFull && $0.usableByteCount >= 0 }.map {
        let space = "\(Readable.bytes($0.usableByteCount)) of \(Readable.bytes($0.totalByteCount))"
        return Finding.good("disk space", "broker \(id): \(space) available at \($0.path)")
      }
    }
  }

  private static func health(_ state: ClusterState) -> [Finding] {
    let health = ClusterHealth(state, lagMax: 2_000)
    var problems = health.found.map { verdict, text, fix in
      Finding(
        verdict: verdict == .unavailable || fix != nil ? .bad : .doubtful, subject: "health", text: text,
        fix: fix ?? "see `apus cluster status`")
    }
    problems += health.causes.map { .doubtful("cause", $0.problem, fix: $0.remedy) }
    problems += health.warnings.map { .doubtful("warning", $0.problem, fix: $0.remedy) }
    for loss in health.racks.losses where !health.warnings.contains(where: { $0.problem == loss.summary }) {
      problems.append(loss.isHarmless ? .good("racks", loss.summary) : .doubtful("racks", loss.summary, fix: "see `apus cluster status`"))
    }
    if let tiering = health.tiering, tiering.isWorking { problems.append(.good("tiered storage", tiering.summary)) }
    guard state.isStale else { return problems }
    return problems + [.doubtful("metadata", "stale: leaders and ISRs are the last known ones", fix: "restore the controller quorum")]
  }

  static func stability(_ fencings: RepeatedFencings) -> [Finding] {
    let fix = "look for pauses, swapping or packet loss on its host, or raise broker.session.timeout.ms"
    let findings: [Finding] = fencings.problems.map { .doubtful("stability", $0, fix: fix) }
    guard let failure = fencings.failure else { return findings }
    return findings + [.doubtful("stability", "could not check for repeatedly fenced brokers: \(failure.reason)", fix: failure.fix)]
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
