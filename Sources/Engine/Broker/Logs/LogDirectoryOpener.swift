import Base
import ConfigCore
import Environment
import LogCore
import Model
import Storage

/// Checks, opens and locks a node's log directories at startup.
struct LogDirectoryOpener {
  private let environment: any Environment
  private let config: BrokerConfig
  private let isFirst: Bool
  private let openFilesMax: OpenFileLimit
  private var found: [String: DirectoryLayout.Directory] = [:]
  private var unreadable: [String: StorageError] = [:]
  private(set) var plan: DirectoryLayout.Plan = DirectoryLayout.Plan()

  /// Changes no file. Blocks.
  init(_ environment: any Environment, _ config: BrokerConfig, isFirst: Bool, _ openFilesMax: OpenFileLimit) throws(BrokerStartError) {
    (self.environment, self.config, self.isFirst, self.openFilesMax) = (environment, config, isFirst, openFilesMax)
    let metadata: DirectoryLayout.Directory
    do throws(StorageError) { metadata = try DirectoryLayout.Directory(config.metadataLogDirectory, on: environment.disk) } catch {
      throw .storage(error)
    }
    var others: [DirectoryLayout.Directory] = []
    for path in config.logDirectories where path != metadata.path {
      do throws(StorageError) { others.append(try DirectoryLayout.Directory(path, on: environment.disk)) } catch {
        self.unreadable[path] = error
      }
    }
    for directory in [metadata] + others { self.found[directory.path] = directory }
    if environment.makes(.skipsDirectoryCheck) { return }
    let cluster = config.cluster
    let isSoleVoter = cluster.isAlone || (cluster.isController && cluster.quorumVoters.count == 1)
    let role: DirectoryLayout.Role = isSoleVoter ? .soleVoter : isFirst && cluster.isController && !cluster.isStatic ? .founder : .member
    let layout = DirectoryLayout(
      nodeID: config.nodeID, role: role, allowsBootstrap: cluster.allowsBootstrap, metadata: metadata, others: others)
    do throws(DirectoryLayout.Refusal) { self.plan = try layout.decide() } catch { throw .identity(error.message) }
  }

  /// A directory other than the metadata log's that cannot be opened leaves the broker without its partitions. Blocks.
  func open(clusterID: String?, _ events: any BrokerEvents, _ generator: inout SeededGenerator) throws(BrokerStartError)
    -> ServedDirectories
  {
    let newID = try self.newClusterID(given: clusterID, &generator)
    let frames = FrameCache(byteCountMax: self.config.rewriting.cacheBytes)
    var all: [ServedDirectory] = []
    do throws(StorageError) {
      all.append(try self.open(self.config.metadataLogDirectory, index: 0, clusterID, newID, frames, &generator))
    } catch {
      throw .storage(error)
    }
    let (first, ownID) = (all[0], all[0].store.metaProperties.clusterID)
    var (missing, cause): ([String], StorageError?) = ([], nil)
    for path in self.config.logDirectories where path != first.path {
      do throws(StorageError) { all.append(try self.open(path, index: all.count, ownID, ownID, frames, &generator)) } catch {
        events.record(.logDirectoryFailed(path: path, cause: error))
        missing.append(path)
        cause = error
      }
    }
    if let cause, !all.contains(where: { $0.holdsPartitions }) {
      first.store.unlock()
      throw .storage(cause)
    }
    return ServedDirectories(all, missing: missing, former: self.plan.missing)
  }

  private func newClusterID(given: String?, _ generator: inout SeededGenerator) throws(BrokerStartError) -> String {
    if let known = given ?? self.plan.clusterID ?? self.found[self.config.metadataLogDirectory]?.properties?.clusterID { return known }
    if let derived = self.config.cluster.derivedClusterID { return derived.description }
    if self.config.cluster.isAlone || self.isFirst { return KafkaUUID.random(using: &generator).description }
    throw .identity(
      "a new node of a dynamic quorum needs a cluster ID: start it with --cluster-id, or with --standalone to bootstrap a new cluster")
  }

  private func open(
    _ path: String, index: Int, _ clusterID: String?, _ newClusterID: String, _ frames: FrameCache, _ generator: inout SeededGenerator
  ) throws(StorageError) -> ServedDirectory {
    if let error = self.unreadable[path] { throw error }
    if let reason = self.plan.offline[path] { throw .unusableDirectory(path: path, reason: reason) }
    let (disk, roster) = (self.environment.disk, self.found[path]?.roster)
    // meta.properties was deleted. With a new ID, the directory would no longer be the one that its replicas are assigned to.
    if let owner = roster?.owner, self.found[path]?.properties == nil {
      do throws(DiskError) {
        try SmallFile.replace(path + "/" + LogDirectoryFile.metaProperties, with: owner.text, on: disk)
        try disk.syncDirectory(path)
      } catch {
        throw .disk(error)
      }
    }
    let store = try LogDirectory.open(
      disk: disk, path: path, nodeID: self.config.nodeID, clusterID: clusterID, newClusterID: newClusterID,
      openFilesMax: self.openFilesMax, frames: frames,
      writeAhead: WriteAheadConfig(byteCount: self.config.writeAheadBytes, entryByteCountMax: self.config.writeAheadEntryBytesMax),
      generator: &generator, mutant: EngineMutant.allCases.first { self.environment.makes($0) })
    return ServedDirectory(
      store, index: index, holdsPartitions: self.config.logDirectories.contains(path), roster: roster, environment: self.environment)
  }
}
