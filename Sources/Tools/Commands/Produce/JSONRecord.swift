import Base
import FoundationEssentials
import JSON
import KafkaClient
import SchemaRegistry
import Schemas

/// A record in the JSON envelope that `consume --json` writes and kcat calls `-J`.
enum JSONRecord {
  struct Encoders {
    var key: RecordEncoder?
    var value: RecordEncoder?
    var original: OriginalBytes = OriginalBytes()
    /// Set if a registry was named, but has no subject for the topic.
    var reasonToOnlyCopy: String?
  }

  struct Failure: Error, CustomStringConvertible {
    var description: String
    /// The line can be read again once this schema is fetched.
    var neededSchema: SchemaTag?
    init(_ description: String) { self.description = description }
    init(needing tag: SchemaTag) { (self.description, self.neededSchema) = ("", tag) }
  }

  /// What makes a record, by the names that are told to people.
  private static let fields = ["payload", "value", "key", "headers", "partition", "ts"] + Self.base64Fields
  private static let base64Fields: [String] = ["payloadBase64", "keyBase64", "headersBase64"]
  /// What only describes a stored record, in the output of `consume --json` and of kcat; of no use here.
  private static let descriptions = ["topic", "offset", "tstype", "broker", "deliveryCount"]
    + ["keySchemaId", "payloadSchemaId", "keyError", "payloadError", "keyMessage", "payloadMessage"]
    + ["keyEncoded", "payloadEncoded", "keyChecksum", "payloadChecksum"]

  /// Reads one line. `payload` or `value` is the value, absent or null a tombstone; `key`, `partition`, `ts` (milliseconds) and `headers`
  /// (a list of alternating names and values, or an object) may be left out. Members that only describe a stored record are ignored, others
  /// refused: a name that is misspelt would lose its value.
  static func parse(_ line: UnsafeRawBufferPointer, topic: String, encoders: Encoders = Encoders()) throws(Failure) -> ProducerRecord {
    let value: JSONValue
    do throws(JSONParser.Failure) { value = try JSONParser.parse(line, keepsNumberText: true) } catch {
      // A record that ends with a line break has an open string on the line before.
      let lineCount = line.dropLast().prefix(error.position).count { $0 == 0x0A } + 1
      throw Failure(lineCount == 1 ? "the line is not JSON: \(error)" : "the record is not JSON: \(error.reason) on its line \(lineCount)")
    }
    guard case .object(let members) = value else { throw Failure("the line is not a JSON object") }
    for (name, _) in members where !Self.fields.contains(name) && !Self.descriptions.contains(name) {
      let known = Self.fields.joined(separator: ", ")
      throw Failure("unknown record field '\(name)'; valid fields: \(known) (ignored: \(Self.descriptions.joined(separator: ", ")))")
    }
    if value["payload"] != nil, value["value"] != nil { throw Failure("'payload' and 'value' are aliases; specify only one") }
    var record = ProducerRecord(topic: topic, value: try Self.bytes(value["payload"] ?? value["value"], "payload"))
    record.key = try Self.bytes(value["key"], "key")
    switch Self.whole(value["partition"]) {
    case nil, .null?: break
    case .integer(let number)? where number >= 0 && number <= Int64(Int32.max): record.partition = Int32(number)
    default: throw Failure("'partition' is not a valid partition number")
    }
    switch Self.whole(value["ts"]) {
    case nil, .null?: break
    case .integer(let milliseconds)? where milliseconds >= -1: record.timestamp = milliseconds
    default: throw Failure("'ts' is not a timestamp: write a whole number of epoch milliseconds, which has 13 digits")
    }
    record.headers = try Self.headers(value["headers"])
    for (name, encoded) in members where Self.base64Fields.contains(name) { try Self.apply(name, encoded, of: value, to: &record) }
    try Self.encode(value["key"], "key", of: value, with: encoders, into: &record)
    try Self.encode(value["payload"] ?? value["value"], "payload", of: value, with: encoders, into: &record)
    return record
  }

  /// Base64, and what `consume` could not decode, stay as they are. Null is a tombstone unless it was decoded.
  private static func encode(
    _ part: JSONValue?, _ name: String, of line: JSONValue, with encoders: Encoders, into record: inout ProducerRecord
  ) throws(Failure) {
    func has(_ suffix: String) -> Bool { line[name + suffix].map { $0 != .null } ?? false }
    // A binary key can look like any ID, so keys count only in a topic with a subject for them.
    if has("Error"), name != "key" || encoders.key != nil { try encoders.original.checkUndecoded(record, isKey: name == "key") }
    if let part, !has("Base64"), let bytes = try encoders.original.bytes(of: part, name, in: line, headers: record.headers) {
      if name == "key" { record.key = bytes } else { record.value = bytes }
      return
    }
    guard let encoder = name == "key" ? encoders.key : encoders.value else {
      if let reason = encoders.reasonToOnlyCopy, line["tstype"] == nil, line["payloadEncoded"] == nil { throw Failure(reason) }
      guard has("SchemaId") else { return }
      throw Failure(
        "the decoded \(name) was edited or comes from another registry, and has no subject to encode it by; "
          + "to copy the bytes, consume with --no-schema")
    }
    guard let part, !has("Base64"), !has("Error") else { return }
    if case .null = part, !has("SchemaId") { return }
    let message: String? = line[name + "Message"]?.stringValue
    do { try encoder.encode(part, message: message, into: &record) } catch { throw Failure(error.description) }
  }

  /// Data frames write a column that has gaps as `3.0`.
  private static func whole(_ value: JSONValue?) -> JSONValue? {
    guard case .numberText(let text)? = value, text.hasSuffix(".0"), let number = Int64(text.dropLast(2)) else { return value }
    return .integer(number)
  }

  /// Replaces a field with its exact bytes. If the line also has the field as text, the two must agree: otherwise an edit of the text
  /// would be lost silently.
  private static func apply(_ name: String, _ encoded: JSONValue, of line: JSONValue, to record: inout ProducerRecord) throws(Failure) {
    // jq writes null for a field that it was asked for and did not find.
    if case .null = encoded { return }
    func decode(_ text: [UInt8]?) throws(Failure) -> [UInt8]? {
      guard let text else { return nil }
      guard let data = Data(base64Encoded: Data(text)) else { throw Failure("'\(name)' is not valid base64") }
      return Array(data)
    }
    func asText(_ bytes: [UInt8]?) -> [UInt8]? { bytes.map { Array(String(decoding: $0, as: UTF8.self).utf8) } }
    let agrees: Bool
    switch (name, encoded) {
    case ("payloadBase64", .string(let text)):
      let bytes = try decode(Array(text.utf8))
      agrees = (line["payload"] ?? line["value"]) == nil || record.value == asText(bytes)
      record.value = bytes
    case ("keyBase64", .string(let text)):
      let bytes = try decode(Array(text.utf8))
      agrees = line["key"] == nil || record.key == asText(bytes)
      record.key = bytes
    case ("headersBase64", .array):
      var headers: [RecordHeader] = []
      for header in try Self.headers(encoded) {
        headers.append(RecordHeader(nameBytes: try decode(Array(header.name.utf8)) ?? [], try decode(header.value)))
      }
      agrees = line["headers"] == nil || record.headers == headers.map { RecordHeader($0.name, asText($0.value)) }
      record.headers = headers
    default: throw Failure("'\(name)' is not a \(name == "headersBase64" ? "list" : "string")")
    }
    guard agrees else { throw Failure("'\(name)' and '\(name.dropLast("Base64".count))' differ; remove one of them") }
  }

  private static func bytes(_ value: JSONValue?, _ name: String) throws(Failure) -> [UInt8]? {
    switch value {
    case nil, .null?: return nil
    case .string(let text)?: return Array(text.utf8)
    // Another value is taken as its text, so that JSON documents need no quoting.
    case let other?: return other.bytes
    }
  }

  private static func headers(_ value: JSONValue?) throws(Failure) -> [RecordHeader] {
    switch value {
    case nil, .null?: return []
    case .object(let members)?:
      var headers: [RecordHeader] = []
      for (name, value) in members { headers.append(RecordHeader(name, try Self.bytes(value, name))) }
      return headers
    case .array(let values)? where values.count % 2 == 0:
      var headers: [RecordHeader] = []
      for index in stride(from: 0, to: values.count, by: 2) {
        guard case .string(let name) = values[index] else { throw Failure("the name of a header is not a string") }
        headers.append(RecordHeader(name, try Self.bytes(values[index + 1], name)))
      }
      return headers
    default: throw Failure("'headers' is neither an object nor a list of names and values")
    }
  }
}
