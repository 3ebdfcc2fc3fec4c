import Base
import Environment
import LogCore
import Metadata
import Model
import Storage

/// Opens and locks a node's log directories at startup.
enum LogDirectoryOpener<Env: Environment> {
  static func openDirectory(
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
        openFilesMax: openFilesMax, frames: FrameCache(byteCountMax: config.rewriting.cacheBytes), writeAhead: self.writeAhead(config),
        generator: &generator, mutant: EngineMutant.allCases.first { environment.makes($0) })
    } catch {
      throw .storage(error)
    }
  }

  private static func writeAhead(_ config: BrokerConfig) -> WriteAheadConfig {
    WriteAheadConfig(byteCount: config.writeAheadBytes, entryByteCountMax: config.writeAheadEntryBytesMax)
  }

  /// The other directories of `log.dirs`. One that cannot be opened leaves the broker without what lies in it.
  static func openOthers(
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
          openFilesMax: openFilesMax, frames: first.files.frames, writeAhead: self.writeAhead(config), generator: &generator,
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
}
