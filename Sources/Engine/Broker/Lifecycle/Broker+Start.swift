import Base
import Controller
import Environment
import LogCore
import Metadata
import Model
import NIOCore
import Peers
import Raft
import Replication
import Storage
import Synchronization

/// How far a broker has come with its partitions.
enum LoadingState: Sendable {
  case notBegun
  /// `whenDone`: what waits for its end.
  case underWay(whenDone: [@Sendable () -> Void])
  case done
}

extension Broker {
  /// Takes the log directory and opens the metadata log. Blocks.
  ///
  /// - Parameters:
  ///   - endpoints: where clients reach this broker, with the ports that were really bound; `config.advertisedListeners` otherwise.
  ///   - controllerEndpoints: the same of the controller's listeners, for other nodes.
  ///   - clusterID: the cluster this node must belong to; nil takes what the log directory says. A new directory without one gets that of
  ///     its static quorum, or one of its own where the cluster begins with this node.
  ///   - isFirst: a new directory begins a cluster of which this node is the only controller so far (`--standalone`).
  ///   - logLevels: what clients may see and change of the process's log.
  ///   - openFilesMax: how many files of logs and indexes each log directory keeps open.
  public static func open(
    environment: Env, staticConfig: StaticConfig, endpoints: [Listener]? = nil, controllerEndpoints: [Listener]? = nil,
    clusterID: String? = nil, isFirst: Bool = false, leadership: Leadership = .votes, events: any BrokerEvents,
    logLevels: (any LogLevels)? = nil, openFilesMax: OpenFileLimit = OpenFileLimit()
  ) throws(BrokerStartError) -> Broker {
    let config: BrokerConfig
    do { config = try BrokerConfig(BrokerConfigLayers(staticConfig: staticConfig)) } catch { throw .config(error) }
    let cluster = config.cluster
    var generator = SeededGenerator(seed: environment.entropy())
    let isFirst = isFirst || cluster.isItsOwnBootstrap
    let directory = try Self.openDirectory(environment, config, clusterID: clusterID, isFirst: isFirst, openFilesMax, &generator)
    let directories = try Self.openOthers(beside: directory, environment, config, events, openFilesMax, &generator)
    for served in directories.all { for notice in served.store.notices { events.record(.storageNotice(notice)) } }
    let metadata = MetadataSubscription(events: events, isBackwards: environment.makes(.actsOnMetadataBackwards)) {
      environment.submit(to: .partitions, $0)
    }
    let properties = directory.metaProperties
    let setup = ControllerSetup(
      config, staticConfig: staticConfig, directoryID: properties.directoryID, clusterID: properties.clusterID,
      endpoints: controllerEndpoints ?? cluster.advertisedControllerListeners, isFirst: isFirst,
      leadership: leadership)
    let controller: ControllerDriver<Env>
    do throws(ControllerLoadError) {
      let report: RecoveryReport?
      (controller, report) = try ControllerDriver.open(
        setup, environment: environment, store: directory, seed: generator.next(), listener: metadata)
      if let report, report.isWorthTelling { events.record(.logRecovered(report)) }
    } catch {
      for served in directories.all { served.store.unlock() }
      throw .controller(error)
    }
    let incarnationID = KafkaUUID.random(using: &generator)
    if cluster.isBroker { controller.accompany(config.nodeID, incarnationID) }
    let itself = WeakBroker<Env>()
    let channel = QuorumChannel(
      node: config.nodeID, environment: environment,
      address: { Self.address(of: $0, in: controller.quorum.machine, listener: setup.raft.listener) },
      serve: { frame, reply in itself.serve(frame, listener: setup.raft.listener, reply) })
    // Taken away by the start, before there is anything to lead.
    let lease = ServingLease(.unlimited)
    var lifecycle = BrokerLifecycleSettings(
      session: cluster.session, heartbeatInterval: cluster.heartbeatInterval, registrationTimeout: cluster.registrationTimeout)
    // A heartbeat can wait two sessions for its response. If the next ones stopped meanwhile, the session would expire.
    lifecycle.beatsInFlightMax = min(max(lifecycle.beatsInFlightMax, Int(cluster.session * 2 / cluster.heartbeatInterval) + 2), 64)
    let membership = BrokerMembership(
      lifecycle,
      identity: .init(
        clusterID: properties.clusterID, nodeID: config.nodeID, incarnationID: incarnationID,
        endpoints: Self.interBrokerFirst(endpoints ?? config.advertisedListeners, config),
        rack: config.rack, logDirectories: directories.ids,
        previousEpoch: directories.previousEpoch, syncedEpoch: directories.syncedEpoch),
      environment: environment, channel: channel, lease: lease)
    let registrar = Self.registrar(
      cluster, incarnationID, controllerEndpoints ?? cluster.advertisedControllerListeners, config.nodeID, environment, channel, events)
    let broker = Broker(
      environment: environment, config: config, staticConfig: staticConfig, directories: directories, controller: controller,
      channel: channel, membership: membership, registrar: registrar, lease: lease, metadata: metadata,
      incarnationID: incarnationID, events: events, logLevels: logLevels)
    itself.set(broker)
    broker.connect(to: channel)
    for served in directories.all {
      served.health.onFailure { [weak broker] in broker?.directoryFailed(served, $0) } retry: { [weak broker] in broker?.openAnew($0) }
    }
    return broker
  }

  /// A dedicated controller that does not know the inter-broker listener's name connects to the first endpoint.
  private static func interBrokerFirst(_ endpoints: [Listener], _ config: BrokerConfig) -> [Listener] {
    endpoints.filter { $0.name == config.interBrokerListenerName } + endpoints.filter { $0.name != config.interBrokerListenerName }
  }

  private static func registrar(
    _ cluster: ClusterConfig, _ incarnationID: KafkaUUID, _ endpoints: [Listener], _ node: NodeID, _ environment: Env,
    _ channel: QuorumChannel<Env>, _ events: any BrokerEvents
  ) -> ControllerRegistrar<Env>? {
    // A broker that is its own controller has no listener for others.
    guard cluster.isController, !endpoints.isEmpty else { return nil }
    let registration = ControllerRegistration(
      nodeID: node, incarnationID: incarnationID, endpoints: endpoints, features: SupportedFeatures.all + [KRaftVersion.supported])
    return ControllerRegistrar(registration, environment: environment, channel: channel) { events.record(.controllerRegistration($0)) }
  }

  /// The other directories of `log.dirs`. One that cannot be opened leaves the broker without what lies in it.
  private static func openOthers(
    beside first: LogDirectory<Env.Disk>, _ environment: Env, _ config: BrokerConfig, _ events: any BrokerEvents,
    _ openFilesMax: OpenFileLimit, _ generator: inout SeededGenerator
  ) throws(BrokerStartError) -> ServedDirectories<Env> {
    let holdsPartitions = config.logDirectories.contains(first.path)
    var all = [ServedDirectory(first, index: 0, holdsPartitions: holdsPartitions, environment: environment)]
    var (missing, cause): ([String], StorageError?) = ([], nil)
    for path in config.logDirectories where path != first.path {
      do throws(StorageError) {
        let clusterID = first.metaProperties.clusterID
        let store = try LogDirectory.open(
          disk: environment.disk, path: path, nodeID: config.nodeID, clusterID: clusterID, newClusterID: clusterID,
          openFilesMax: openFilesMax, frames: first.files.frames, generator: &generator,
          mutant: EngineMutant.allCases.first { environment.makes($0) })
        all.append(ServedDirectory(store, index: all.count, holdsPartitions: true, environment: environment))
      } catch {
        events.record(.logDirectoryFailed(path: path, cause: error))
        missing.append(path)
        cause = error
      }
    }
    if let cause, !all.contains(where: { $0.holdsPartitions }) {
      first.unlock()
      throw .storage(cause)
    }
    return ServedDirectories(all, missing: missing)
  }

  private static func openDirectory(
    _ environment: Env, _ config: BrokerConfig, clusterID: String?, isFirst: Bool, _ openFilesMax: OpenFileLimit,
    _ generator: inout SeededGenerator
  ) throws(BrokerStartError) -> LogDirectory<Env.Disk> {
    let cluster = config.cluster
    let path = config.metadataLogDirectory
    var newID = clusterID
    if newID == nil {
      if let derived = cluster.derivedClusterID {
        newID = derived.description
      } else if cluster.isAlone || isFirst {
        newID = KafkaUUID.random(using: &generator).description
      } else {
        // A directory that has been used says to which cluster it belongs.
        let isNew: Bool
        do throws(DiskError) { isNew = try environment.disk.kind(of: path + "/" + LogDirectoryFile.metaProperties) == nil } catch {
          throw .storage(.disk(error))
        }
        if isNew {
          throw .identity(
            "a new node of a dynamic quorum needs a cluster ID: start it with --cluster-id, or with --standalone to bootstrap "
              + "a new cluster")
        }
      }
    }
    do throws(StorageError) {
      return try LogDirectory.open(
        disk: environment.disk, path: path, nodeID: config.nodeID, clusterID: clusterID, newClusterID: newID ?? "",
        openFilesMax: openFilesMax, frames: FrameCache(byteCountMax: config.rewriting.cacheBytes), generator: &generator,
        mutant: EngineMutant.allCases.first { environment.makes($0) })
    } catch {
      throw .storage(error)
    }
  }

  private static func address(of node: NodeID, in machine: RaftMachine, listener: String) -> NodeAddress? {
    let known = machine.log.voters[node]?.address(at: listener)
    return known.map { NodeAddress(host: $0.host, port: $0.port) }
  }

  /// Joins the quorum and, as a broker, the cluster: registers with the controller, loads the partitions once the metadata knows of it, is
  /// unfenced and serves. `done` is called once, from any thread; a node that finds no quorum waits for one.
  public func start(_ done: @escaping @Sendable (Result<Void, BrokerStartError>) -> Void) {
    let began = self.environment.now()
    self.enter(.loading)
    self.metadata.listen(
      observe: { self.noteMetadata($0) },
      leaderChanged: { leader in
        // Whoever leads no more may be dead, with the connections that its own heartbeats would have come by.
        if let former = self.channel.leaderChanged(leader) { self.controller.brokerConnectionLost(former) }
        self.membership.tell(.controllerChanged)
        self.registrar?.tell(.controllerChanged)
      },
      becameActive: {
        self.membership.tell(.controllerChanged)
        self.registrar?.tell(.controllerChanged)
      },
      // Others may be made leaders, and this broker would not hear of it: nothing may be said in a leader's name any more.
      failed: { self.membership.tell(.directoriesFailed([self.directories.metadata.id], isTheEnd: true)) })
    let outcome = FirstOutcome<Result<Void, BrokerStartError>, Env.Timer>(done)
    // The start waits for as long as it takes; whoever looks should know for what.
    let patience = self.environment.schedule(after: .seconds(5)) {
      let isNewcomer = self.controller.quorum.machine.hardState.isNewcomer
      self.events.record(.waitingForQuorum(node: self.config.nodeID, isNewcomer: isNewcomer))
    }
    self.controller.start { loaded in
      patience.cancel()
      switch loaded {
      case .failure(let error): outcome.end(.failure(.controller(error)))
      case .success(let image) where !self.config.cluster.isBroker:
        self.attach(after: .unknown, [], image)
        self.finishStart(image, began)
        outcome.end(.success(()))
      case .success: self.join(began, outcome)
      }
    }
  }

  private func join(_ began: Instant, _ outcome: FirstOutcome<Result<Void, BrokerStartError>, Env.Timer>) {
    self.membership.start(
      .init(
        registered: { epoch in
          self.noteRegistration(epoch)
          self.events.record(.registered(epoch))
          self.environment.submit(to: .background) { self.noteSynced(since: epoch) }
        },
        // Off the control line: what comes now blocks.
        load: { self.environment.submit(to: .loading(worker: 0)) { self.load { outcome.end(.failure($0)) } } },
        serving: {
          // The change that unfenced this broker may still be queued.
          self.metadata.afterChanges {
            self.finishStart(self.catalog.image, began)
            outcome.end(.success(()))
          }
        },
        leaseRenewed: { self.leaseRenewed() },
        event: { self.events.record(.membership($0)) },
        left: { self.hasLeft($0) },
        failed: { failure in
          outcome.end(.failure(.membership(failure)))
          self.events.record(.failed(.membership(failure)))
          // There is nobody left to let this broker go.
          self.goOnLeaving()
        }))
  }

  /// For the next registration, after a stop that nobody could prepare. A topic with a `flush.policy` of its own is the controller's care,
  /// which knows of it; it does not know what this node was started with.
  private func noteSynced(since epoch: BrokerEpoch) {
    guard self.staticConfig["flush.policy"] ?? "fsync" == "fsync" else { return }
    for directory in self.directories.all { self.noteSynced(since: epoch, in: directory, waited: nil) }
  }

  /// Tried until it is done: without the note a crash, however much later, costs this broker its claim to lead.
  private func noteSynced(since epoch: BrokerEpoch, in directory: ServedDirectory<Env>, waited: Duration?) {
    if directory.health.hasFailed { return }
    do throws(StorageError) { try directory.store.noteSynced(since: epoch) } catch {
      if waited == nil { self.events.record(.checkpointFailed(logDirectory: directory.path, cause: error)) }
      let wait = waited.map { min($0 * 2, .seconds(5)) } ?? .milliseconds(20)
      self.background.after(wait) {
        if self.brokerEpoch == epoch { self.noteSynced(since: epoch, in: directory, waited: wait) }
      }
    }
  }

  private func finishStart(_ image: MetadataImage, _ began: Instant) {
    self.noteServing()
    for warning in IgnoredSettings.warnings(for: self.staticConfig, isController: self.config.cluster.isController, in: image) {
      self.events.record(.configWarning(warning))
    }
    self.startBackgroundWork()
    self.events.record(
      .started(
        node: self.config.nodeID, clusterID: self.clusterID, partitionCount: image.partitionCount,
        took: self.environment.now() - began))
  }

  /// The membership knows how far the partitions follow the metadata.
  func noteMetadata(_ image: MetadataImage) {
    let voters = self.controller.quorum.machine.log.voters
    let isOnlyController = voters.voters.map { $0.key.node } == [self.config.nodeID]
    self.membership.applied(image, isOnlyController: isOnlyController)
    self.registrar?.applied(image)
  }

  /// Loads the partitions that the metadata, as far as it is known now, has here.
  private func load(_ failed: (BrokerStartError) -> Void) {
    let image = self.controller.image
    let mayBegin = self.loading.withLock { loading in
      guard case .notBegun = loading, !self.isShuttingDown else { return false }
      loading = .underWay(whenDone: [])
      return true
    }
    guard mayBegin else { return }
    var (present, unreadable): (Set<TopicPartition>, [TopicPartition: StorageError]) = ([], [:])
    for directory in self.directories.forPartitions {
      let found: LogDirectory<Env.Disk>.Listing
      do throws(StorageError) { found = try directory.store.list() } catch {
        self.finishLoading(.notBegun)
        return failed(.storage(error))
      }
      for notice in found.notices { self.events.record(.storageNotice(notice)) }
      self.removeLeftovers(found.deleted)
      let (own, others) = self.setStraysAside(found.partitions, in: directory, present, image)
      present.formUnion(own)
      // Only what is wrong in a partition's home keeps it out of service.
      for partition in own.union(others.keys) where self.directories.home(of: partition) === directory {
        unreadable[partition] = others[partition]
      }
      self.events.record(
        .logDirectoryOpened(path: directory.path, partitionCount: own.count, wasClosedCleanly: directory.store.wasClosedCleanly))
    }
    self.fetchers.update(image.brokers, listener: self.config.interBrokerListenerName)
    self.limitReplication(image)
    self.rewriter.configure(self.configLayers(image))
    PartitionLoading(broker: self, image: image, present: present, unreadable: unreadable).start { topics in
      self.attach(after: image.offset, topics, image)
      self.finishLoading(.done)
      self.membership.tell(.partitionsLoaded)
    }
  }

  /// From here on the partitions follow the metadata.
  private func attach(after offset: Offset, _ topics: [HostedTopic<Env>], _ image: MetadataImage) {
    self.publish(self.catalog.updated(image: image, removing: [], adding: topics))
    // They follow as soon as they are loaded, and what was said of their logs by now was said of partitions that nobody knew.
    for partition in self.catalog.hostedPartitions where partition.hasFailed { self.openAnew(partition.key) }
    self.groups.topicsChanged(image)
    self.followGroups()
    self.followTransactions()
    self.beginServing()
    self.metadata.attach(after: offset) { image, delta in
      self.apply(image, delta)
      self.noteMetadata(image)
    }
  }

  private func finishLoading(_ state: LoadingState) {
    let waiting = self.loading.withLock { loading -> [@Sendable () -> Void] in
      defer { loading = state }
      if case .underWay(let waiting) = loading { return waiting }
      return []
    }
    for action in waiting { action() }
  }

  /// Directories of deleted partitions that an earlier process did not get to remove.
  private func removeLeftovers(_ paths: [String]) {
    for path in paths {
      self.background.soon {
        do throws(DiskError) { try self.environment.disk.removeTree(path) } catch {
          self.events.record(.backgroundWorkFailed(what: "removing \(path)", cause: .disk(error)))
        }
      }
    }
  }
}

extension Broker {
  /// Opens a partition's log and begins to serve it.
  func loadLog(
    _ partition: TopicPartition, _ topicID: KafkaUUID, _ image: PartitionImage, _ metadata: MetadataImage, _ config: TopicConfig
  ) throws(StorageError) -> Partition<Env> {
    let settings = self.settings(config)
    let directory = self.directories.home(of: partition)
    var report = RecoveryReport(topicPartition: partition, wasClean: true, recoveryPoint: .zero)
    let log: PartitionLog<Env.Disk>
    do throws(StorageError) {
      log = try PartitionLog.open(
        in: directory.store, topicPartition: partition, topicID: topicID, config: settings.log, now: self.environment.wallClock(),
        report: &report)
    } catch {
      // What was cut is cut, and the next try does not find it any more.
      if report.removedByteCount > 0 || !report.notices.isEmpty { self.events.record(.logRecovered(report)) }
      throw error
    }
    if report.isWorthTelling { self.events.record(.logRecovered(report)) }
    let highWatermark = directory.store.checkpointedHighWatermark(of: partition)
    return self.serve(log, in: directory, topicID, image, metadata, settings, highWatermark: highWatermark)
  }
}
