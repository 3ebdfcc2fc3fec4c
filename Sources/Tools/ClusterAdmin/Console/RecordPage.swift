import Base
import FoundationEssentials
import JSON
import KafkaClient
import Schemas

/// The records of one response of the console, as `apus consume --json` writes them, but bounded in size.
struct RecordPage {
  private static let byteCountMax: Int = 8 << 20

  private(set) var records: [JSONValue] = []
  private var byteCount: Int = 0
  private let limit: Int
  /// A longer key, value or header is cut.
  private let textByteCountMax: Int

  init(limit: Int, textByteCountMax: Int = 64 << 10) { (self.limit, self.textByteCountMax) = (limit, textByteCountMax) }

  var isFull: Bool { self.records.count >= self.limit || self.byteCount > Self.byteCountMax }

  /// Returns whether it takes more.
  mutating func add(_ record: StoredRecord) -> Bool {
    var headers: [UnsafeRawBufferPointer?] = []
    record.forEachHeader { name, value in headers += [name, value] }
    var members: [(String, JSONValue)] = [
      ("topic", .string(record.partition.topic)), ("partition", .integer(Int64(record.partition.partition))),
      ("offset", .integer(record.offset)), ("tstype", .string(record.isLogAppendTime ? "logappend" : "create")),
      ("ts", .integer(record.timestamp)), ("headers", .array(headers.map { self.text($0) })),
    ]
    if headers.contains(where: Self.isBinary) { members.append(("headersBase64", .array(headers.map { self.base64($0) }))) }
    if headers.contains(where: { self.fullByteCount($0) != nil }) {
      members.append(("headersByteCounts", .array(headers.map { self.fullByteCount($0) ?? .null })))
    }
    for (name, bytes, part) in [("key", record.key, record.decoded?.pointee.key), ("payload", record.value, record.decoded?.pointee.value)]
    {
      // Decoded JSON is text too, because a browser would round its long numbers.
      members.append((name, self.text(bytes)))
      if let tag = part?.tag { members.append((name + "SchemaId", .string(tag.description))) }
      if let error = part?.error { members.append((name + "Error", .string(error))) }
      if let encoded = part?.encoded, self.fullByteCount(encoded) == nil { members.append((name + "Encoded", self.base64(encoded))) }
      if let count = self.fullByteCount(bytes) { members.append((name + "ByteCount", count)) }
      if Self.isBinary(bytes) { members.append((name == "key" ? "keyBase64" : "valueBase64", self.base64(bytes))) }
    }
    self.records.append(.object(members))
    return !self.isFull
  }

  private static func isBinary(_ bytes: UnsafeRawBufferPointer?) -> Bool {
    bytes.map { String(validating: $0, as: UTF8.self) == nil } ?? false
  }

  /// Nil unless the bytes are cut.
  private func fullByteCount(_ bytes: UnsafeRawBufferPointer?) -> JSONValue? {
    guard let bytes, bytes.count > self.textByteCountMax else { return nil }
    return .integer(Int64(bytes.count))
  }

  private mutating func base64(_ bytes: UnsafeRawBufferPointer?) -> JSONValue {
    self.byteCount += max(32, min(bytes?.count ?? 0, self.textByteCountMax))
    return bytes.map { .string(Data($0.prefix(self.textByteCountMax)).base64EncodedString()) } ?? .null
  }

  private mutating func text(_ bytes: UnsafeRawBufferPointer?) -> JSONValue {
    // Empty headers take memory too.
    self.byteCount += max(32, min(bytes?.count ?? 0, self.textByteCountMax))
    return bytes.map { .string(String(decoding: $0.prefix(self.textByteCountMax), as: UTF8.self)) } ?? .null
  }
}
