import KafkaClient
import Synchronization

/// Probes all brokers concurrently, each over its own connection, so that a frozen node delays no other request.
package final class LivenessProber: Sendable {
  package static let defaultTimeout = Duration.seconds(3)

  private let liveness: Mutex<ClusterLiveness>

  private init(bootstrap: [BrokerAddress]) { self.liveness = Mutex(ClusterLiveness(bootstrap: bootstrap)) }

  /// Returns when the result is conclusive, or after `timeout`. If the first response is late, the rest get a third of `timeout` more.
  static func run(_ configuration: ClientConfiguration, timeout: Duration) async -> ClusterLiveness {
    var configuration = configuration
    (configuration.connectTimeout, configuration.requestTimeout) = (timeout, timeout)
    configuration.reconnectBackoffMax = .milliseconds(200)
    let prober = LivenessProber(bootstrap: configuration.bootstrap)
    var probes: [(admin: KafkaAdmin, task: Task<Void, Never>)] = []
    var deadline = ContinuousClock.now + timeout
    var result = prober.liveness.withLock { $0 }
    var hasResponse = false
    repeat {
      for index in probes.count..<result.probes.count {
        let admin = KafkaAdmin(configuration, pinnedTo: result.probes[index].address)
        probes.append((admin, Task { await prober.poll(admin, probe: index) }))
      }
      try? await Task.sleep(for: .milliseconds(10))
      result = prober.liveness.withLock { $0 }
      if !hasResponse, !result.sources.isEmpty {
        hasResponse = true
        deadline = max(deadline, .now + timeout / 3)
      }
    } while !result.isConclusive && .now < deadline && !Task.isCancelled
    for (admin, task) in probes {
      task.cancel()
      await admin.close()
    }
    return result
  }

  private func poll(_ admin: KafkaAdmin, probe index: Int) async {
    repeat {
      let start = ContinuousClock.now
      let cluster: Result<ClusterDescription, KafkaError>
      do throws(KafkaError) { cluster = .success(try await admin.describeCluster(includingFenced: true)) } catch {
        cluster = .failure(error)
      }
      self.liveness.withLock { $0.record(cluster: cluster, probe: index, latency: .now - start) }
      if case .failure(let error) = cluster, error.isAuthenticationFailure { return }
      guard case .success = cluster else { continue }
      let quorum: Result<QuorumDescription, KafkaError>
      do throws(KafkaError) { quorum = .success(try await admin.describeQuorum()) } catch { quorum = .failure(error) }
      self.liveness.withLock { $0.record(quorum: quorum, probe: index) }
    } while (try? await Task.sleep(for: .milliseconds(150))) != nil
  }
}
