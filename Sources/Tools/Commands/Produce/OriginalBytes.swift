import Base
import JSON
import KafkaClient
import SchemaRegistry
import Schemas

/// Decides whether a key or value that `consume --json` decoded is written with the bytes that it had.
///
/// It is, if those bytes still mean the line's JSON. They do not after an edit, or if their ID is another schema's in this registry.
struct OriginalBytes {
  private static let schemaCountMax: Int = 256

  /// False if the options name a schema to encode by.
  var isWanted: (key: Bool, value: Bool) = (true, true)
  var registry: RegistryClient?
  /// Nil for an ID that the registry lacks.
  private var schemas: [SchemaTag: ParsedSchema?] = [:]

  /// `name` is `key` or `payload`.
  func bytes(of part: JSONValue, _ name: String, in line: JSONValue, headers: [RecordHeader]) throws(JSONRecord.Failure) -> [UInt8]? {
    let isKey: Bool = name == "key"
    guard isKey ? self.isWanted.key : self.isWanted.value, let text = line[name + "Encoded"]?.stringValue else { return nil }
    guard let bytes = Base64Text.decode(text) else { throw JSONRecord.Failure("'\(name)Encoded' is not valid base64") }
    let header: [UInt8]? = headers.last { $0.name == SchemaTag.headerName(isKey: isKey) }?.value
    let id: String? = line[name + "SchemaId"].map { $0.stringValue ?? $0.text }
    guard let tag = (header ?? bytes).withUnsafeBytes({ SchemaTag(startOf: $0, isHeader: header != nil) }), tag.description == id else {
      return nil
    }
    let message: String? = line[name + "Message"]?.stringValue
    guard self.registry != nil else {
      return line[name + "Checksum"]?.integerValue == part.bytes.withUnsafeBytes { Self.checksum($0, message: message) } ? bytes : nil
    }
    guard let schema = self.schemas[tag] else { throw JSONRecord.Failure(needing: tag) }
    var json: [UInt8] = []
    do { if try schema?.decode(record: ((header ?? []) + bytes)[tag.byteCount...], into: &json) != message { return nil } } catch {
      return nil
    }
    return json.withUnsafeBytes { try? JSONParser.parse($0, keepsNumberText: true) }?.bytes == part.bytes ? bytes : nil
  }

  /// For what `consume` could not decode. If this registry can, the ID may mean something else here.
  func checkUndecoded(_ record: ProducerRecord, isKey: Bool) throws(JSONRecord.Failure) {
    let header: [UInt8]? = record.headers.last { $0.name == SchemaTag.headerName(isKey: isKey) }?.value
    let bytes: [UInt8] = (header ?? []) + ((isKey ? record.key : record.value) ?? [])
    guard self.registry != nil, let tag = bytes.withUnsafeBytes({ SchemaTag(startOf: $0, isHeader: header != nil) }) else { return }
    guard let known = self.schemas[tag] else { throw JSONRecord.Failure(needing: tag) }
    guard let schema = known else { return }
    var json: [UInt8] = []
    do { _ = try schema.decode(record: bytes[tag.byteCount...], into: &json) } catch { return }
    throw JSONRecord.Failure(
      "the \(isKey ? "key" : "payload") was not decoded, and its ID \(tag) may be another schema's here; to copy it, pass --no-schema"
    )
  }

  static func checksum(_ json: UnsafeRawBufferPointer, message: String?) -> Int64 {
    Int64(CRC32C.checksum(json) ^ (message.map { Array($0.utf8).withUnsafeBytes { CRC32C.checksum($0) } } ?? 0))
  }

  /// As a consumer of the topic would.
  mutating func fetch(_ tag: SchemaTag, for topic: String) async throws {
    guard let registry = self.registry else { return }
    if self.schemas.count >= Self.schemaCountMax { self.schemas = [:] }
    do { self.schemas[tag] = try await registry.source(registry.document(tag, subject: topic + "-value")).parse() } catch {
      if let failure = error as? RegistryFailure, failure.status != 404, failure.status != 403 { throw failure }
      self.schemas[tag] = .some(nil)
    }
  }
}
