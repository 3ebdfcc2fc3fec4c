import Base
import Environment
import LogCore
import Model
import NIOCore
import RemoteLog
import Tiering
import VirtualWorld
import Wire

@testable import Storage

/// What a disk or an object store holds, after damage or an operator's edit.
enum StorageTargets {
  /// Each file is a line with its path and then its bytes. `~~` separates them.
  static func logDirectory(_ bytes: [UInt8]) {
    let (disk, now) = (FaultyDisk(seed: 0), Timestamp(1_700_000_000_000))
    try? disk.createDirectory("data/t-0")
    for file in bytes.split(separator: Array("~~".utf8)).prefix(12) {
      let name = file.prefix { $0 != UInt8(ascii: "\n") }
      let contents = Array(file.dropFirst(name.count + 1))
      try? SmallFile.write(contents, to: disk.open("data/" + String(decoding: name, as: UTF8.self), .create), at: 0)
      self.parseBehindChecksums(contents)
    }
    var (generator, name) = (SeededGenerator(seed: 0), TopicPartition("t", PartitionID(0)))
    var report = RecoveryReport(topicPartition: name, wasClean: true, recoveryPoint: .zero)
    guard
      let store = try? LogDirectory.open(
        disk: disk, path: "data", nodeID: NodeID(1), clusterID: nil, newClusterID: "c", generator: &generator),
      var log = try? PartitionLog.open(in: store, topicPartition: name, topicID: nil, config: LogConfig(), now: now, report: &report)
    else { return }
    _ = try? log.producerTable()
    _ = try? log.read(from: log.localLogStartOffset, maxBytes: 1 << 16, upTo: log.logEndOffset, minOneBatch: true).bytes()
    try? log.closeCleanly()
  }

  private static func parseBehindChecksums(_ bytes: [UInt8]) {
    _ = DirectoryRoster(text: String(decoding: bytes, as: UTF8.self))
    var snapshot = ByteBuffer()
    snapshot.writeMultipleIntegers(Int16(1), bytes.dropFirst(6).withUnsafeBytes { CRC32C.checksum($0) })
    _ = try? ProducerSnapshot.decode(Array(buffer: snapshot) + bytes.dropFirst(6), endOffset: Offset(100))
    var block = ByteBuffer()
    WriteAheadFormat.beginBlock(generation: 1, sequence: 1, in: &block)
    block.writeBytes(bytes)
    WriteAheadFormat.endBlock(&block, revocations: [])
    _ = WriteAheadFormat.decode([Array(buffer: WriteAheadFormat.header(generation: 1)) + Array(buffer: block)])
  }

  /// The message, without its frame.
  static func object(_ bytes: [UInt8]) {
    guard let object = try? RemoteManifestObject(decoding: ByteBuffer(bytes: bytes), version: 0) else { return }
    let key = TopicIDPartition(object.topicId, PartitionID(object.partitionIndex))
    let environment = VirtualEnvironment(disk: FaultyDisk(seed: 0), seed: 0)
    let store = environment.objectStore(at: VirtualBucket.url)
    store?.put(RemoteFormat.directory(of: key) + RemoteManifest.objectName, RemoteFormat.encode(object), if: .always) { _ in }
    ManifestObjects(of: key, in: Bucket(store) { _, _ in }).load { result in
      guard let manifest = (try? result.get())?.manifest else { return }
      _ = (manifest.startOffset..<manifest.endOffset, manifest.segments.map(manifest.source), ObjectAudit(manifest))
    }
    environment.advance(by: .seconds(1))
  }
}
