import ConfigCore
import Environment
import Model
import NIOCore
import RemoteLog
import Tiering
import VirtualWorld
import Wire

/// Reads a cluster's prefix, and sends the requests of `apus cluster restore`.
struct SimBackup {
  private let site: SimSite
  private let bucket: VirtualBucket

  init(of site: SimSite, in bucket: VirtualBucket) { (self.site, self.bucket) = (site, bucket) }

  private var prefix: String { RecoverySites.prefix(of: self.site) + "/" }

  var objects: [String: ByteBuffer?] {
    Dictionary(uniqueKeysWithValues: self.bucket.keys(in: self.prefix).map { ($0, self.bucket.contents(of: $0)) })
  }

  private func read<Message: VersionedMessage>(_ key: String) throws -> Message {
    try RemoteFormat.decode(self.bucket.contents(of: key) ?? ByteBuffer(), name: key)
  }

  func catalog() throws -> RemoteCatalogObject { try self.read(self.prefix + RemoteFormat.catalogKey) }

  /// What the preview names.
  func end(of name: TopicPartition) throws -> Int64 {
    guard let topic = try self.catalog().topics.first(where: { $0.name == name.topic }), name.partition.rawValue < topic.partitionCount
    else {
      throw SimSite.Failure(text: "the catalog lacks \(name)")
    }
    let environment: WorldNode = self.site.client.environment
    let store: Bucket = Bucket(environment.objectStore(at: RecoverySites.url(of: self.site))) { _ = environment.schedule(after: $0, $1) }
    let manifests: ManifestObjects = ManifestObjects(of: TopicIDPartition(topic.topicId, name.partition), in: store)
    return try self.site.result { manifests.load($0) }.get()?.manifest.endOffset.rawValue ?? 0
  }

  private func commits(in directory: String) throws -> [RemoteOffsetsObject.Commit] {
    try self.bucket.keys(in: self.prefix + directory).flatMap { (try self.read($0) as RemoteOffsetsObject).groups }.flatMap { $0.commits }
  }

  func positions() throws -> ApplicationGroups.Positions {
    let starts: [(Int32, Int64)] = try self.commits(in: RemoteFormat.sharesDirectory).map { ($0.partitionIndex, $0.offset) }
    return ApplicationGroups.Positions(
      committed: try self.commits(in: RemoteFormat.offsetsDirectory).first?.offset ?? -1,
      queue: Dictionary(uniqueKeysWithValues: starts.filter { $1 > 0 }))
  }

  /// - Parameter meanwhile: runs while the leaders read the backup.
  func restore(to target: SimSite, meanwhile: () -> Void) throws {
    let (catalog, keys): (RemoteCatalogObject, TopicKeys) = (try self.catalog(), Keys.topic)
    let topics: [RemoteCatalogObject.Topic] = catalog.topics.filter { $0.hasObjects }
    for topic in topics {
      var configs: [String: String] = Dictionary(
        catalog.topicDefaults.map { ($0.name, $0.value) } + topic.configs.map { ($0.name, $0.value) }
      ) { $1 }
      configs[keys.remoteRestorePartitions.name] = nil
      configs[keys.remoteRestoreSource.name] = RemoteFormat.source(url: RecoverySites.url(of: self.site), topic: topic.topicId)
      try target.create(topic.name, partitionCount: topic.partitionCount, configs: configs)
    }
    MirrorWorkload.disturb(target.cluster)
    meanwhile()
    for topic in topics {
      for name in (0..<topic.partitionCount).map({ TopicPartition(topic.name, PartitionID($0)) }) {
        let end: Int64 = try self.end(of: name)
        try target.wait("\(name) was not restored up to offset \(end)") { try target.offset(of: name) >= end }
      }
      if topic.isBackedUp { try target.configure(topic.name, [keys.remoteRestorePartitions.name: "0"]) }
    }
    try target.commit(self.positions().committed, group: ApplicationGroups.readers, topic: Application.orders.topic)
    var queue: AlterShareGroupOffsetsRequest = .init(groupId: ApplicationGroups.workers, topics: [.init(topicName: Application.jobs.topic)])
    queue.topics[0].partitions = try self.commits(in: RemoteFormat.sharesDirectory).map {
      .init(partitionIndex: $0.partitionIndex, startOffset: $0.offset, deliveries: $0.deliveries)
    }
    try target.ask(queue) { $0.responses.first?.partitions.first { $0.errorCode != .none }?.errorCode ?? $0.errorCode }
  }
}
