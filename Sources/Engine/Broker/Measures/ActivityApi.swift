import AccessControl
import Base
import Environment
import Groups
import Metadata
import Model
import Synchronization
import Telemetry
import Wire

/// Answers an `ActivityQuery`, on the monitoring lane.
final class ActivityApi: Sendable {
  private typealias Row = DescribeClusterResponse.ActivitySample

  private static var queuedCountMax: Int { 64 }

  private let latest: LatestActivity
  private let queuedCount: Atomic<Int> = Atomic(0)
  private let node: NodeContext
  private let cache: MetadataCache
  private let telemetry: ClientTelemetry
  private let coordinators: CoordinatorManager

  init(node: NodeContext, cache: MetadataCache, telemetry: ClientTelemetry, coordinators: CoordinatorManager, latest: LatestActivity) {
    (self.node, self.cache, self.telemetry, self.coordinators, self.latest) = (node, cache, telemetry, coordinators, latest)
  }

  func handle(_ query: ActivityQuery, _ context: RequestContext, _ request: DescribeClusterRequest) {
    let resource: (type: AclResourceType, name: String)? =
      switch query {
      case .brokerHistory, .applications: (.cluster, AclResourceType.clusterName)
      case .topicHistory: (.topic, request.activityName)
      case .groupHistory: (.group, request.activityName)
      case .topicRates: nil
      }
    if let (type, name) = resource, !context.allows(.describe, type, name) { return context.reject(request, .denied(.describe, type)) }
    guard self.queuedCount.add(1, ordering: .relaxed).newValue <= Self.queuedCountMax else {
      self.queuedCount.subtract(1, ordering: .relaxed)
      return context.reject(request, ApiError(.throttlingQuotaExceeded, "Too many requests for the broker's activity; retry later."))
    }
    self.node.environment.submit(to: .monitoring) {
      context.respond(self.response(query, request.activityName, context.access))
      self.queuedCount.subtract(1, ordering: .relaxed)
    }
  }

  private func response(_ query: ActivityQuery, _ name: String, _ access: RequestAccess?) -> DescribeClusterResponse {
    let (history, image): (ActivityHistory?, MetadataImage) = (self.latest.history.withLock { $0 }, self.cache.catalog.image)
    let samples: [ActivityHistory.Sample] = history?.samples ?? []
    var response: DescribeClusterResponse = .init(sampleIntervalMs: Int32(history?.interval.wholeMilliseconds ?? 0))
    switch query {
    case .brokerHistory:
      response.samples = samples.map { sample in
        var row: Row = Self.row(sample.time, sample.total, lag: sample.totalLag)
        row.produceCounts = sample.produceCounts.map { Int64($0) }
        return row
      }
    case .topicHistory: response.samples = samples.map { Self.row($0.time, $0.rates(of: image.topicID(name) ?? .zero)) }
    case .groupHistory:
      let isVisible: Bool = access.map { self.showsLag(of: name, to: $0) } ?? true
      response.samples = samples.map { Self.row($0.time, nil, lag: $0.lag(of: name).flatMap { isVisible || $0 == 0 ? $0 : nil }) }
    case .topicRates:
      guard let latest = samples.last else { return DescribeClusterResponse() }
      response.samples = latest.topics.compactMap { id, rates in
        guard let topic = image.topic(id)?.name, access?.allows(.describe, .topic, topic, logsDenial: false) ?? true else { return nil }
        return Self.row(latest.time, rates, topic: topic)
      }
    case .applications: response.applications = self.telemetry.measures.applications.map { self.application($0) }
    }
    return response
  }

  /// A group's lag is a sum over its topics, so the user must be allowed to describe them all. Only its coordinator knows them.
  private func showsLag(of group: String, to access: RequestAccess) -> Bool {
    if access.allowsCluster(.describe, logsDenial: false) { return true }
    let own: [GroupCommits] = (self.coordinators.groups.commits + self.coordinators.shares.commits).filter {
      ExactName($0.group) == ExactName(group)
    }
    let topics: Set<String> = Set(own.flatMap { $0.commits }.map { $0.partition.topic })
    return !topics.isEmpty && topics.allSatisfy { access.allows(.describe, .topic, $0, logsDenial: false) }
  }

  private static func row(_ time: Timestamp, _ rates: ActivityHistory.Rates?, lag: Int64? = nil, topic: String = "") -> Row {
    Row(
      topic: topic, timeMs: time.rawValue, recordsIn: Double(rates?.recordsIn ?? -1), bytesIn: Double(rates?.bytesIn ?? -1),
      bytesOut: Double(rates?.bytesOut ?? -1), lag: lag ?? -1)
  }

  private func application(_ report: ApplicationReport) -> DescribeClusterResponse.Application {
    func some(_ texts: [String]) -> [String] { Array(Set(texts).ordered { $0 < $1 }.prefix(10)) }
    return .init(
      clientId: report.clientID, instanceCount: Int32(report.instances.count),
      software: some(report.instances.map { "\($0.softwareName) \($0.softwareVersion)" }), hosts: some(report.instances.map { $0.host }),
      ageMs: (self.node.environment.now() - report.pushedAt).wholeMilliseconds,
      metrics: report.points.filter { ClientSignals.includes($0.series) }.map {
        .init(name: $0.series.name, isCounter: $0.series.isCounter, value: $0.value)
      })
  }
}

/// The history that was last published to this broker.
final class LatestActivity: Sendable {
  /// The server takes the samples.
  let history: Mutex<ActivityHistory?> = Mutex(nil)
}
