import Base
import Model

/// The metrics of all instances with one client ID.
public struct ApplicationReport: Sendable {
  public var clientID: String
  public var instances: [TelemetryClient]
  public var pushedAt: Instant
  /// One for each series, in order. Counters are totals.
  public var points: [ClientPoint]
}

/// Keeps what clients have pushed: the latest gauges of each instance, and counters for each client ID, which outlive the instances.
public struct ApplicationTable: Sendable {
  private struct Instance: Sendable {
    var client: TelemetryClient
    var gauges: [ClientPoint] = []
    var expiresAt: Instant
  }

  private struct Application: Sendable {
    var instances: [KafkaUUID: Instance] = [:]
    var counters: [ClientSeries: Double] = [:]
    var pushedAt: Instant = .origin

    /// The same in any order.
    var size: Int { self.instances.values.reduce(1 + self.counters.count) { $0 + 1 + $1.gauges.count } }
  }

  /// How long counters stay after the last push, so that the errors of an application that has ended can still be seen.
  private static let retention: Duration = .seconds(600)

  private var applications: [String: Application] = [:]
  private var sweptAt: Instant = .origin
  private let sizeMax: Int
  private let mutant: TelemetryMutant?
  /// Applications, instances and series. At most `sizeMax`.
  private(set) var size: Int = 0
  public private(set) var droppedCount: Int = 0

  public init(sizeMax: Int = 100_000, mutant: TelemetryMutant? = nil) { (self.sizeMax, self.mutant) = (sizeMax, mutant) }

  /// - Parameter interval: nil for an instance's last push.
  public mutating func add(_ push: ClientPush, from client: TelemetryClient, interval: Duration?, now: Instant) {
    if now - self.sweptAt >= .seconds(10) { self.expire(now: now) }
    self.droppedCount += push.droppedCount
    if let old = self.applications[client.clientID]?.instances.removeValue(forKey: client.instanceID) { self.size -= 1 + old.gauges.count }
    let needed: Int = self.applications[client.clientID] == nil ? 2 : 1
    guard self.size + needed <= self.sizeMax else {
      self.droppedCount += push.points.count
      return
    }
    self.size += needed
    var application: Application = self.applications.removeValue(forKey: client.clientID) ?? Application()
    var instance: Instance = Instance(client: client, expiresAt: now + (interval.map { max($0 * 3, .seconds(10)) } ?? .zero))
    if interval == nil, self.mutant == .resetsCountersOnTermination { application.counters = [:] }
    for point in push.points {
      if application.counters[point.series] == nil {
        // Series by topic or node leave half of the table to the main series of later clients.
        guard self.size < (point.series.hasAttributes ? self.sizeMax / 2 : self.sizeMax) else {
          self.droppedCount += 1
          continue
        }
        self.size += 1
      }
      if point.series.isCounter { application.counters[point.series, default: 0] += point.value } else { instance.gauges.append(point) }
    }
    (application.instances[client.instanceID], application.pushedAt) = (instance, now)
    self.applications[client.clientID] = application
  }

  /// By client ID.
  public mutating func reports(now: Instant) -> [ApplicationReport] {
    self.expire(now: now)
    return self.applications.sorted { $0.key < $1.key }.map { clientID, application in
      let live: [Instance] = application.instances.sorted { $0.key < $1.key }.map { $0.value }
      // `merged` takes them in any order.
      let points: [ClientPoint] = ClientPoint.merged(live.flatMap { $0.gauges } + application.counters.map { ClientPoint($0, $1) })
      return ApplicationReport(clientID: clientID, instances: live.map { $0.client }, pushedAt: application.pushedAt, points: points)
    }
  }

  private mutating func expire(now: Instant) {
    self.applications = self.applications.compactMapValues { old in
      var application: Application = old
      // In any order.
      application.instances = old.instances.filter { $0.value.expiresAt > now }
      return application.instances.isEmpty && now - old.pushedAt > Self.retention ? nil : application
    }
    // In any order.
    (self.size, self.sweptAt) = (self.applications.values.reduce(0) { $0 + $1.size }, now)
  }
}
