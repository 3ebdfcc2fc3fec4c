import Base
import ConfigCore
import Environment
import Model
import NIOCore
import Peers
import Synchronization
import VirtualWorld
import Wire

/// An application that pushes a counter (KIP-714). Each instance subscribes on one broker, and pushes three times in a row to any broker.
///
/// The broker must throttle the second push and accept the last, and its total must grow by exactly what it accepted.
final class SimPusher: Sendable {
  private struct State: Sendable {
    /// Pushes without a response. They may arrive at any time.
    var unansweredCount: Int = 0
    var isStopped: Bool = false
  }

  private enum Outcome: Sendable {
    case total(Int)
    case push(ErrorCode)
    case unanswered
  }

  /// OpenTelemetry's message for a sum that has grown by 1.
  private static let increment: ByteBuffer = {
    func field(_ number: UInt8, _ bytes: [UInt8]) -> [UInt8] { [number << 3 | 2, UInt8(bytes.count)] + bytes }
    let sum: [UInt8] = field(1, [0x31, 1, 0, 0, 0, 0, 0, 0, 0]) + [0x10, 1]
    return ByteBuffer(bytes: field(1, field(2, field(2, field(1, Array("producer.record.error.total".utf8)) + field(7, sum)))))
  }()

  private let client: SimClient
  private let state: Mutex<State> = Mutex(State())

  init(_ client: SimClient) { self.client = client }

  private var timeout: Duration { .seconds(4) + self.client.extraTimeout }

  func start() {
    if self.state.withLock({ $0.isStopped }) { return }
    _ = self.client.environment.schedule(after: .milliseconds(self.client.random(50...500))) {
      let peer: Peer = self.connect()
      peer.call(GetTelemetrySubscriptionsRequest(), timeout: self.timeout) { result in
        peer.close()
        if let order = try? result.get(), !order.requestedMetrics.isEmpty { self.push(order) } else { self.subscribe() }
      }
    }
  }

  func stop() { self.state.withLock { $0.isStopped = true } }

  /// A connection from before the subscription would not know the APIs.
  private func connect() -> Peer {
    Peer(self.client.anyPeer().address, for: .data, clientID: self.client.name, environment: self.client.environment)
  }

  private func subscribe() {
    let request: IncrementalAlterConfigsRequest = .init(resources: [
      .init(resourceType: 16, resourceName: "all", configs: [.init(name: Keys.clientMetrics.metrics.name, value: "*")])
    ])
    self.client.anyPeer().call(request, timeout: self.timeout) { _ in self.start() }
  }

  /// All requests share a connection, so they reach one process in order.
  private func push(_ order: GetTelemetrySubscriptionsResponse) {
    let peer: Peer = self.connect()
    let outcomes: ResponseCollector<Outcome> = ResponseCollector(count: 5) {
      peer.close()
      self.check($0)
      self.start()
    }
    func readTotal(_ index: Int) {
      peer.call(DescribeClusterRequest(activity: ActivityQuery.applications.rawValue), timeout: self.timeout) { result in
        guard let response = try? result.get(), response.errorCode == .none else { return outcomes.note(.unanswered, at: index) }
        outcomes.note(.total(Int(response.applications.first?.metrics.first?.value ?? 0)), at: index)
      }
    }
    readTotal(0)
    for index in 1...3 {
      let request: PushTelemetryRequest = .init(
        clientInstanceId: order.clientInstanceId, subscriptionId: order.subscriptionId, terminating: index == 3, metrics: Self.increment)
      peer.call(request, timeout: self.timeout) { outcomes.note((try? .push($0.get().errorCode)) ?? .unanswered, at: index) }
    }
    readTotal(4)
  }

  private func check(_ outcomes: [Outcome]) {
    let codes: [ErrorCode] = outcomes.compactMap { if case .push(let code) = $0 { code } else { nil } }
    let unansweredCount: Int = self.state.withLock { state in
      state.unansweredCount += 3 - codes.count
      return state.unansweredCount
    }
    // A broker may not have heard of the subscription yet.
    guard case (.total(let before), .total(let after)) = (outcomes[0], outcomes[4]), codes.count == 3, codes[0] != .unknownSubscriptionId
    else { return }
    self.client.board.count(.metricsPushed)
    if codes != [.none, .throttlingQuotaExceeded, .none] || !(2...2 + unansweredCount).contains(after - before) {
      self.client.board.violate(.process, "three pushes got \(codes), and the broker's total went from \(before) to \(after)")
    }
  }
}
