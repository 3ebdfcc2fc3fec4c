import ConfigCore
import LogCore
import Metadata
import Model
import Storage
import VirtualWorld

/// Until the operator finalizes the migration, Kafka can start on every node, whether it runs or has crashed, and accepts all settings.
/// Afterwards a node blocks Kafka before it writes a file that Kafka would miss.
struct AdoptionCheck {
  private let cluster: SimCluster
  private let workload: AdoptionWorkload

  /// Nil without the `adopted` condition.
  init?(cluster: SimCluster) {
    guard let workload = cluster.adoption else { return nil }
    (self.cluster, self.workload) = (cluster, workload)
  }

  func look() {
    for problem in self.metadataProblems() { self.cluster.board.violate(.kafkaCompatibility, problem) }
    for node in self.cluster.nodes {
      for problem in self.fileProblems(of: node) { self.cluster.board.violate(.kafkaCompatibility, "node \(node.id) \(problem)") }
    }
  }

  private func metadataProblems() -> [String] {
    guard let image = self.cluster.metadataCheck.newest, image.metadataVersion > 0 else { return [] }
    guard image.isAdopted else { return self.workload.mayBeFinalized ? [] : ["the cluster is not adopted, but nobody finalized it"] }
    return self.workload.rejected.filter { image.configs(of: $0.resource)[$0.name] == $0.value }
      .map { "\($0.resource) has \($0.name)=\($0.value), which Kafka rejects" }
  }

  private func fileProblems(of node: SimNode) -> [String] {
    let paths = node.settings.plan.directories.paths
    let marker = "\(paths[0])/\(TopicName.clusterMetadata)-0/\(MigrationFile.exportRequired)"
    if node.disk.contents(of: marker) != nil { return self.workload.mayBeFinalized ? [] : ["blocks Kafka before the finalization"] }
    // On a new disk `apus start` writes the marker, and the simulator does not run that part.
    if self.workload.mayBeFinalized, node.disk.contents(of: paths[0] + "/" + MigrationFile.bootstrap) == nil { return [] }
    var problems = DiskWriteAhead(node.disk, logDirectories: paths).isEmpty ? [] : ["has records in its write-ahead log"]
    for path in paths {
      for name in node.disk.names(in: path).sorted() where LogFileName.partition(ofDirectory: name) != nil {
        problems += Self.problems(inPartition: path + "/" + name, on: node.disk)
      }
    }
    return problems
  }

  private static func problems(inPartition directory: String, on disk: FaultyDisk) -> [String] {
    disk.names(in: directory).compactMap { name in
      var path: String { directory + "/" + name }
      if name.utf8.contains(UInt8(ascii: "z")), name.contains(".zst") { return "has the sealed segment \(path)" }
      if LogFileName.replacement(marker: name) != nil { return "has \(path), a segment swap that Kafka cannot complete" }
      return Self.isTorn(name, disk.contents(of: path) ?? []) ? "has the incomplete file \(path)" : nil
    }
  }

  /// Kafka takes the whole log directory offline if it cannot parse one of these two files.
  private static func isTorn(_ name: String, _ bytes: @autoclosure () -> [UInt8]) -> Bool {
    guard name == LogFileName.partitionMetadata || name == LogFileName.leaderEpochCheckpoint else { return false }
    let lines = String(decoding: bytes(), as: UTF8.self).split(separator: "\n")
    if name == LogFileName.partitionMetadata { return lines.count != 2 || lines[0] != "version: 0" || lines[1].count != 32 }
    return !lines.isEmpty && (lines.count < 2 || lines[0] != "0" || Int(lines[1]) != lines.count - 2)
  }
}
