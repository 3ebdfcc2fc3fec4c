import Base
import Model
import NIOCore
import Tiering
import Wire

/// The keys below a store's prefix, and the frame around everything but records.
///
/// ```
/// magic i32 | CRC-32C of the rest u32 | version i16 | message
/// ```
public enum RemoteFormat {
  public static let catalogKey: String = "catalog"
  public static let topicsDirectory: String = "topics/"
  public static let offsetsDirectory: String = "offsets/"
  public static let sharesDirectory: String = "shares/"

  public static func directory(of topic: KafkaUUID) -> String { self.topicsDirectory + "\(topic)/" }
  public static func directory(of key: TopicIDPartition) -> String { self.directory(of: key.topicID) + "\(key.partition)/" }

  /// The value of `remote.restore.source`.
  public static func source(url: String, topic: KafkaUUID) -> String { "\(url)/topics/\(topic)" }

  public static func parse(source: String) throws(TieringFault) -> (url: String, topic: KafkaUUID) {
    let words: [Substring] = source.split(separator: "/", omittingEmptySubsequences: false)
    guard words.count > 2, words[words.count - 2] == "topics", let topic = KafkaUUID(words[words.count - 1]) else {
      throw TieringFault(.misconfigured, "remote.restore.source does not end with /topics/ and a topic ID")
    }
    return (words.dropLast(2).joined(separator: "/"), topic)
  }

  /// "APUS".
  private static var magic: UInt32 { 0x4150_5553 }

  public static func encode(_ message: some VersionedMessage) -> ByteBuffer {
    var writer: WireWriter = WireWriter()
    writer.buffer.writeMultipleIntegers(Self.magic, UInt32(0), Int16(0))
    message.encode(into: &writer, version: 0)
    let checksum: UInt32 = writer.buffer.withUnsafeReadableBytes { CRC32C.checksum(UnsafeRawBufferPointer(rebasing: $0[8...])) }
    writer.buffer.setInteger(checksum, at: 4)
    return writer.buffer
  }

  /// - Parameter name: of the object, for errors.
  public static func decode<Message: VersionedMessage>(_ object: ByteBuffer, name: String) throws(TieringFault) -> Message {
    var bytes: ByteBuffer = object
    guard bytes.readInteger(as: UInt32.self) == Self.magic, let checksum = bytes.readInteger(as: UInt32.self),
      bytes.withUnsafeReadableBytes({ CRC32C.checksum($0) }) == checksum, let version = bytes.readInteger(as: Int16.self)
    else { throw .corrupt(name, "its checksum does not match") }
    guard Message.supportedVersions.contains(version) else {
      throw TieringFault(.misconfigured, "\(name) has format version \(version), which needs a later release of Apus")
    }
    do { return try Message(decoding: bytes, version: version) } catch { throw .corrupt(name, "\(error)") }
  }
}

extension TieringFault {
  static func corrupt(_ name: String, _ reason: String) -> TieringFault { TieringFault(.corrupt, "\(name) is corrupt: \(reason)") }
}
