import Model

// Which names the broker may delete. A suffix alone proves nothing: operators keep their own files in log directories too.
extension LogFileName {
  /// The stem of a temporary file that is created and removed to make its directory dirty.
  public static let touch = "touch"

  /// Whether the name is exactly `<topic>-<partition>.<32 hex digits>-delete`, or the same with `-future`.
  public static func isLeftoverDirectory(_ name: String) -> Bool {
    [self.deletedDirectorySuffix, self.futureDirectorySuffix].contains { self.uniqueID(in: name, suffix: $0)?.count == 32 }
  }

  /// Whether the name is that of a partition directory that was set aside. Apus writes 16 hex digits and Kafka 32.
  public static func isStrayDirectory(_ name: String) -> Bool {
    guard let id = self.uniqueID(in: name, suffix: self.strayDirectorySuffix) else { return false }
    return id.count == 16 || id.count == 32
  }

  /// The partition in a stray directory's name, or nil for any other name. A long topic name has lost its end.
  public static func partition(ofStray name: String) -> TopicPartition? {
    guard self.isStrayDirectory(name), let dot = name.lastIndex(of: ".") else { return nil }
    return self.partition(ofDirectory: String(name[..<dot]))
  }

  /// Whether the broker creates files of this name in a partition directory, temporary ones included.
  public static func isBrokerFile(_ name: String) -> Bool {
    if self.parse(name) != nil || self.replacement(marker: name) != nil || self.isMetadataSnapshot(name) { return true }
    let fixedNames = [self.leaderEpochCheckpoint, self.partitionMetadata, self.quorumState, self.touch + self.temporarySuffix]
    let markers: [String] = [self.emptyingMarker, self.downloadMarker, self.replacedMarker, self.movedMarker]
    if (fixedNames + markers + [RemoteLogSummary.fileName, self.firstSegment, self.segmentList, self.compactedEnd]).contains(name) {
      return true
    }
    return [self.deletedSuffix, self.temporarySuffix, self.cleanedSuffix, SwapRecovery.suffix].contains { suffix in
      name.hasSuffix(suffix) && self.isBrokerFile(String(name.dropLast(suffix.count)))
    }
  }

  private static func isMetadataSnapshot(_ name: String) -> Bool {
    guard let suffix = [self.metadataSnapshotSuffix, self.metadataDownloadSuffix].first(where: { name.hasSuffix($0) }) else { return false }
    let numbers = name.dropLast(suffix.count).split(separator: "-", omittingEmptySubsequences: false)
    return numbers.map { $0.count } == [20, 10] && numbers.joined().allSatisfy { "0123456789".contains($0) }
  }

  /// The ID in `<topic>-<partition>.<hex digits><suffix>`, or nil for any other name.
  private static func uniqueID(in name: String, suffix: String) -> Substring? {
    guard name.hasSuffix(suffix), let dot = name.lastIndex(of: "."), self.partition(ofDirectory: String(name[..<dot])) != nil else {
      return nil
    }
    let id = name[dot...].dropFirst().dropLast(suffix.count)
    return id.allSatisfy { "0123456789abcdef".contains($0) } ? id : nil
  }
}
