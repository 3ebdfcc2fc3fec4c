import Environment
import LogCore
import Model
import NIOCore
import Records

/// Copies the intact batches of a stray into plain segments of a new directory, at the same offsets.
enum StrayCopy {
  private static var chunkByteCount: Int { 1 << 20 }

  /// The copy is durable on return, except for the name of `destination`. It has no indexes. Blocks.
  ///
  /// - Parameter leaderEpoch: replaces higher epochs, which clients would take for proof that the partition's metadata is stale.
  static func run(
    from source: String, to destination: String, topicID: KafkaUUID, leaderEpoch: LeaderEpoch, on disk: any DiskPort
  ) throws(StorageError) {
    try onDisk { () throws(DiskError) in try disk.createDirectory(destination) }
    var batches = try IntactBatches(in: source, on: disk)
    var next = try batches.next()
    for (index, segment) in batches.segments.enumerated() {
      let path = destination + "/" + LogFileName.name(segment.baseOffset, .log)
      let file = try onDisk { () throws(DiskError) in try disk.open(path, .createNew) }
      var position: Int64 = 0
      while next != nil, batches.segmentIndex == index {
        var chunk = ByteBuffer()
        while let batch = next, batches.segmentIndex == index, chunk.readableBytes < Self.chunkByteCount {
          let epochPosition = chunk.writerIndex + BatchHeader.logOverhead
          chunk.writeImmutableBuffer(batch.bytes)
          // The checksum does not cover the epoch.
          chunk.setInteger(min(batch.header.partitionLeaderEpoch, leaderEpoch).rawValue, at: epochPosition)
          next = try batches.next()
        }
        try onDisk { () throws(DiskError) in try file.write(chunk, at: position) }
        position += Int64(chunk.readableBytes)
      }
      let original = source + "/" + LogFileName.name(segment.baseOffset, segment.isSealed ? .sealedLog : .log)
      try onDisk { () throws(DiskError) in
        if let time = try disk.status(of: original).modificationTime { file.setModificationTime(time) }
        try file.sync()
      }
    }
    try onDisk { () throws(DiskError) in
      try SmallFile.replace(destination + "/" + LogFileName.partitionMetadata, with: PartitionMetadataFile.text(topicID: topicID), on: disk)
      try disk.syncDirectory(destination)
    }
  }
}
