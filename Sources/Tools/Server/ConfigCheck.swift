import CommandSupport
import ConfigCore
import Environment
import JSON
import LogCore
import Logging
import Model
import NIOCore
import NIOServer
import ObjectStores
import PosixDisk
import RemoteLog
import Synchronization
import Wire

/// The result of `apus config check`, as text or JSON.
package struct ConfigCheck {
  /// What would stop `apus start`, misspelled TLS and SASL keys, and an object store that does not work.
  package internal(set) var errors: [String] = []
  private var warnings: [String] = []
  private var report: ConfigReport?
  private var clusterID: (value: String, source: String)?
  /// The URL of the object store, if it has passed its test.
  private var testedStore: String?
  private var storeDifferences: [String] = []

  mutating func run(_ config: NodeConfig, clusterID: String?, testsStore: Bool) throws(StartError) {
    let report = ConfigReport(config.settings, config.broker, processorCount: ThreadCounts.processorCount)
    self.report = report
    self.warnings = report.warnings
    self.warnings += AdvertisedListeners(config.broker, bound: [], hostName: { Process.resolvableHostName }).warnings
    self.clusterID = clusterID.map { ($0, "--cluster-id") } ?? config.container.clusterID
    self.checkDirectories(config)
    let racks: [String] = configList(config.settings[Keys.cluster.racks] ?? "").filter { !$0.isEmpty }
    if let rack = config.settings[Keys.node.brokerRack], config.broker.cluster.isBroker, !racks.isEmpty, !racks.contains(trimmed(rack)) {
      self.warnings.append("\(Keys.cluster.racks.name) does not list the rack \(rack), so a new broker would be refused")
    }
    let collector = WarningCollector()
    defer { self.warnings += collector.store.lines.withLock { $0 } }
    let security: NodeSecurity = try NodeSecurity(config, log: Logger(label: "apus") { _ in collector })
    do throws(StartError) { try FloatingAddressCheck.run(config.broker, security: security) } catch { self.errors.append(error.message) }
    self.errors += MisspelledListenerKeys(config.settings, config.broker.security).problems
    self.warnings += config.broker.tiering.map(ObjectStoreFactory.ignoredSettings) ?? []
    if testsStore, config.broker.cluster.isBroker, let tiering = config.broker.tiering { self.testStore(tiering, config.settings) }
  }

  private mutating func testStore(_ tiering: TieringConfig, _ settings: StaticConfig) {
    let url: String = settings.redact(settings[Keys.tiering.url] ?? tiering.url)
    let isNew: Bool = tiering.url.hasPrefix("file://") && (try? PosixDisk().kind(of: String(tiering.url.dropFirst("file://".count)))) == nil
    let factory: ObjectStoreFactory = ObjectStoreFactory(tiering.s3)
    let probe: StoreProbe = StoreProbe(factory.store(at: tiering.url))
    do { try probe.run() } catch {
      return self.errors.append("object store \(url): \(settings.redact(error.description))")
    }
    (self.testedStore, self.storeDifferences) = (url, probe.differences)
    self.warnings += probe.warnings.map { "object store \(url): \(settings.redact($0))" }
    if let owner = Self.owner(of: tiering, factory), owner != self.clusterID?.value {
      let problem: String = "object store \(url) belongs to the cluster \(owner)"
      if self.clusterID == nil { self.warnings.append(problem + ", which this node must join") } else { self.errors.append(problem) }
    }
    if isNew { self.warnings.append("\(url) did not exist and was created; all brokers must share it, and their user must own it") }
  }

  /// The cluster ID in the store's catalog. Blocks.
  private static func owner(of tiering: TieringConfig, _ factory: ObjectStoreFactory) -> String? {
    let owner: EventLoopPromise<String?> = factory.loop.makePromise()
    let bucket: Bucket = Bucket(factory.store(at: tiering.url)) { _, retry in retry() }
    bucket.read(RemoteCatalogObject.self, at: RemoteFormat.catalogKey) { owner.succeed(try? $0.get()?.message.clusterId) }
    return try? owner.futureResult.wait()
  }

  private mutating func checkDirectories(_ config: NodeConfig) {
    let broker = config.broker
    guard let stored = NodeConfig.storedProperties(in: broker.metadataLogDirectory) else { return }
    let path = config.settings.redact(broker.metadataLogDirectory)
    if stored.nodeID != broker.nodeID { self.errors.append("\(path) belongs to node \(stored.nodeID), but node.id is \(broker.nodeID)") }
    let given = self.clusterID ?? (stored.clusterID, LogDirectoryFile.metaProperties)
    self.clusterID = given
    // A start replaces an ID that was only derived, as long as the directories hold no data.
    let isReplaceable = stored.clusterID == broker.cluster.derivedClusterID?.description && EmptyLogDirectories(broker) != nil
    if given.value != stored.clusterID, !isReplaceable {
      self.errors.append("\(path) belongs to cluster \(stored.clusterID), but \(given.source) is \(given.value)")
    }
  }

  /// Everything but the errors.
  package func lines(includesDefaults: Bool) -> [String] {
    guard let report = self.report else { return [] }
    // The value comes last, because a list of listeners can be very long.
    var values = TextTable([("KEY", .left), ("SOURCE", .left), ("VALUE", .left)])
    for entry in report.entries where includesDefaults || !entry.isDefault {
      values.add([entry.key, entry.source, entry.isHidden ? "[hidden]" : entry.value ?? ""].map(TerminalText.escaped))
    }
    var ignored = TextTable([("IGNORED", .left), ("SOURCE", .left), ("REASON", .left)])
    for entry in report.ignored { ignored.add([entry.key, entry.origin.description, entry.reason].map(TerminalText.escaped)) }
    var summary = self.warnings.map { "warning: \($0)" }
    if let clusterID { summary.append("Cluster ID: \(clusterID.value) (\(clusterID.source))") }
    if let testedStore { summary.append("Object store: \(testedStore) (conditional writes, reads, listings and deletions work)") }
    if !self.storeDifferences.isEmpty { summary.append("For this store, \(self.storeDifferences.joined(separator: ", and ")).") }
    if self.errors.isEmpty { summary.append("The configuration is valid.") }
    let sections = [values.lines, report.ignored.isEmpty ? [] : ignored.lines, summary.map(TerminalText.escaped)]
    return Array(sections.filter { !$0.isEmpty }.joined(separator: [""]))
  }

  package func json(includesDefaults: Bool) -> String {
    let values = (self.report?.entries ?? []).filter { includesDefaults || !$0.isDefault }.map { entry in
      JSONValue.object([
        ("key", .string(entry.key)), ("value", entry.value.map(JSONValue.string) ?? .null), ("source", .string(entry.source)),
        ("default", .bool(entry.isDefault)), ("hidden", .bool(entry.isHidden)),
      ])
    }
    let ignored = (self.report?.ignored ?? []).map { entry in
      JSONValue.object([("key", .string(entry.key)), ("source", .string(entry.origin.description)), ("reason", .string(entry.reason))])
    }
    let clusterID: JSONValue = self.clusterID.map { .string($0.value) } ?? .null
    return JSONValue.object([
      ("valid", .bool(self.errors.isEmpty)), ("clusterId", clusterID), ("values", .array(values)), ("ignored", .array(ignored)),
      ("warnings", .array(self.warnings.map(JSONValue.string))), ("errors", .array(self.errors.map(JSONValue.string))),
      ("testedStore", self.testedStore.map(JSONValue.string) ?? .null),
      ("storeDifferences", .array(self.storeDifferences.map(JSONValue.string))),
    ]).text
  }
}

/// Keeps the warnings that are logged while keys and credentials load.
private struct WarningCollector: LogHandler {
  final class Store: Sendable {
    let lines: Mutex<[String]> = Mutex([])
  }

  let store: Store = Store()
  var metadata: Logger.Metadata = [:]
  var logLevel: Logger.Level = .warning

  subscript(metadataKey key: String) -> Logger.Metadata.Value? {
    get { self.metadata[key] }
    set { self.metadata[key] = newValue }
  }

  func log(event: LogEvent) {
    let fields = (event.metadata ?? [:]).map { " \($0.key)=\($0.value)" }.sorted().joined()
    self.store.lines.withLock { $0.append(event.message.description + fields) }
  }
}
