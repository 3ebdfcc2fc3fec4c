import AccessControl
import ConfigCore
import Environment
import Metadata
import Model
import Storage

/// The metadata in a log directory, and the parts of it that would not carry over from Kafka.
public struct MetadataInspection: Sendable {
  public struct Finding: Sendable, Hashable {
    /// Apus must not start on the directory.
    public var isBlocking: Bool
    public var message: String
  }

  /// Includes uncommitted records. Nil if the directory has no metadata, or a blocking finding says why it is unreadable.
  public var image: MetadataImage?
  public var findings: [Finding] = []

  /// Only reads. Blocks.
  ///
  /// - Parameter hasAuthorizer: nil if the node's configuration is unknown.
  public init(logDirectory: String, on disk: any DiskPort, hasAuthorizer: Bool? = nil) {
    let files = MetadataFiles(logDirectory, on: disk)
    do {
      let (replay, damage) = try files.replay()
      // Kafka removes its lock file at a clean shutdown. No write is torn then, and recovery would truncate committed metadata.
      if let damage, try disk.kind(of: logDirectory + "/.lock") == nil, try disk.kind(of: logDirectory + "/.kafka_cleanshutdown") != nil {
        self.block("\(damage) after a clean shutdown; restore the file, or let Kafka truncate it")
      } else if let damage, try MigrationMarkers(metadataLogDirectory: logDirectory, on: disk).needsAdoption(logDirectory),
        try files.continues(after: damage)
      {
        self.block("\(damage), and more metadata follows; restore the file, or let Kafka truncate it")
      } else if let damage {
        self.warn("\(damage); the metadata after it was not checked")
      }
      if replay.image.metadataVersion > 0 {
        self.image = replay.image
      } else if try Self.mayBootstrap(files), case let formatted = try files.formattedRecords(), !formatted.isEmpty {
        self.image = try MetadataImage(clusterID: "", snapshot: formatted + [.kafkaOrigin], offset: Offset(-1))
      }
    } catch { self.block("\(files.directory): \(error)") }
    guard let image = self.image else { return }
    self.checkFeatures(image)
    if image.isAdopted { self.checkAdopted(image, hasAuthorizer: hasAuthorizer) }
  }

  /// Kafka formats every log directory with `bootstrap.checkpoint`. The file is obsolete in one that only holds partitions.
  private static func mayBootstrap(_ files: MetadataFiles) throws -> Bool {
    try files.disk.kind(of: files.directory) != nil || files.disk.kind(of: files.logDirectory + "/recovery-point-offset-checkpoint") == nil
  }

  private mutating func block(_ message: String) { self.findings.append(Finding(isBlocking: true, message: message)) }
  private mutating func warn(_ message: String) { self.findings.append(Finding(isBlocking: false, message: message)) }

  private mutating func checkFeatures(_ image: MetadataImage) {
    for feature in image.features where SupportedFeatures.range(feature.name)?.contains(feature.level) != true {
      if feature.name == MetadataVersion.feature {
        self.block(ControllerLoadError.metadataVersion(feature.level).description)
      } else {
        self.block("Apus does not support level \(feature.level) of the feature \(feature.name.debugDescription); downgrade it first")
      }
    }
  }

  private mutating func checkAdopted(_ image: MetadataImage, hasAuthorizer: Bool?) {
    // Kafka's states NONE and POST_MIGRATION.
    if let state = image.zooKeeperMigrationState, state != 0, state != 3 {
      self.block("the migration from ZooKeeper is not finished; finalize it under Kafka first")
    }
    if !image.acls.isEmpty, hasAuthorizer != true {
      self.warn(
        hasAuthorizer == nil
          ? "the cluster has ACLs; they are enforced only on nodes that set authorizer.class.name, as in Kafka"
          : ControllerEvent.aclsNotEnforced.description)
    }
    for key in image.unusedRecordKeys where key.kind == .clientQuota {
      self.warn("the connection quota of the host name \(key.name.text.debugDescription) is not enforced; set it for the IP address")
    }
    for resource in image.configuredResources {
      let name = resource.name.debugDescription
      if resource.kind == .clientMetrics {
        do throws(ApiError) { _ = try ClientSubscription(image.configs(of: resource)) } catch {
          self.warn("the client metrics subscription \(name) is kept, but has no effect: \(error)")
        }
      }
      if resource.kind == .topic, TopicConfig.usesTieredStorage(image.configs(of: resource)) {
        self.block("topic \(name) uses tiered storage (remote.storage.enable=true), and Apus cannot read Kafka's remote segments")
      } else if resource.kind == .topic {
        for reason in TopicConfig.ignoredOverrides(image.configs(of: resource)) { self.warn("topic \(name): \(reason)") }
      }
    }
  }
}
