import Base
import JSON
import Protobuf

/// The types with a JSON form of their own.
enum ProtobufWellKnown {
  case any, value, null
  /// Written as its only field: the wrappers, `Struct` and `ListValue`.
  case wrapper
  case timestamp, duration, fieldMask, decimal

  private static let durationSecondsMax: UInt64 = 315_576_000_000

  /// A schema may give a well-known name to other fields. That is an ordinary message.
  init?(_ type: ProtobufType) {
    guard type.fullName.hasPrefix("google.protobuf.") || type.fullName == "confluent.type.Decimal",
      type.fields.last?.number == type.fields.count
    else { return nil }
    switch (type.localName, type.fields.map { $0.kind.name + ($0.isRepeated ? "*" : "") }.joined(separator: " ")) {
    case ("Any", "string bytes"): self = .any
    case ("Value", "enum double string bool message message"): self = .value
    case ("Timestamp", "int64 int32"): self = .timestamp
    case ("Duration", "int64 int32"): self = .duration
    case ("FieldMask", "string*"): self = .fieldMask
    case ("Decimal", "bytes uint32 int32"): self = .decimal
    case ("Struct", "message*"), ("ListValue", "message*"): self = .wrapper
    case (let name, let shape) where name.lowercased() == shape + "value" && !type.fields[0].kind.isNamed: self = .wrapper
    default: return nil
    }
  }

  /// The name of the message in the type URL of an `Any`.
  static func typeName(inURL url: String) -> String {
    String(decoding: url.utf8.reversed().prefix { $0 != UInt8(ascii: "/") }.reversed(), as: UTF8.self)
  }

  var expectation: String {
    switch self {
    case .timestamp: "a timestamp such as \"2024-02-29T12:00:00Z\""
    case .duration: "a duration such as \"1.5s\""
    case .fieldMask: "a string of paths"
    default: "a decimal of at most \(AvroDecimal.bytesMax) bytes"
    }
  }

  /// Writes a timestamp, a duration, a field mask or a decimal.
  func appendScalar(_ entries: ProtobufEntries, to output: inout [UInt8]) throws(SchemaError) {
    let (seconds, nanoseconds): (Int64, Int64) = (Int64(bitPattern: entries.last(1).bits), Int64(entries.last(2).int32))
    switch self {
    case .timestamp:
      guard CivilTime.seconds.contains(seconds), (0..<1_000_000_000).contains(nanoseconds) else {
        throw SchemaError("the timestamp is out of range")
      }
      output += "\"".utf8
      CivilTime.appendTimestamp(seconds: seconds, nanoseconds: nanoseconds, to: &output)
      output += "Z\"".utf8
    case .duration:
      guard seconds.magnitude <= Self.durationSecondsMax, nanoseconds.magnitude < 1_000_000_000, seconds.signum() * nanoseconds >= 0 else {
        throw SchemaError("the duration is out of range")
      }
      output += "\"\(min(seconds, nanoseconds) < 0 ? "-" : "")\(seconds.magnitude)".utf8
      CivilTime.appendFraction(nanoseconds: abs(nanoseconds), to: &output)
      output += "s\"".utf8
    case .fieldMask:
      let paths: [String] = entries.all(1).map { ProtobufTree.camelCase(String(decoding: $0.content, as: UTF8.self)) }
      JSONText.append(paths.joined(separator: ","), to: &output)
    default:
      do {
        try entries.last(1).content.withUnsafeBytes { try AvroDecimal.append($0, scale: entries.last(3).int32, to: &output) }
      } catch {
        throw SchemaError("expected \(self.expectation)")
      }
    }
  }

  /// The reverse of `appendScalar`.
  func parseScalar(_ text: String) -> [UInt8]? {
    var writer: ProtobufWriter = ProtobufWriter()
    var integers: [Int] = []
    switch self {
    case .timestamp:
      guard let (seconds, nanoseconds, hasZone): (Int64, Int64, Bool) = CivilTime.parseTimestamp(text), hasZone else { return nil }
      integers = [Int(seconds), Int(nanoseconds)]
    case .duration:
      guard text.hasSuffix("s"), let total: Int128 = ProtobufEncoder.integer(String(text.dropLast()), scale: 9),
        total.magnitude / 1_000_000_000 <= Self.durationSecondsMax
      else { return nil }
      integers = [Int(total / 1_000_000_000), Int(total % 1_000_000_000)]
    case .fieldMask:
      for path in text.utf8.split(separator: UInt8(ascii: ",")) {
        writer.append(1, bytes: path.flatMap { (byte: UInt8) -> [UInt8] in byte &- 0x41 < 26 ? [UInt8(ascii: "_"), byte | 0x20] : [byte] })
      }
    default:
      guard let decimal: AvroDecimal = AvroDecimal(text), Int32(exactly: decimal.scale) != nil,
        let bytes: [UInt8] = decimal.bytes(sizeMin: 0)
      else { return nil }
      writer.append(1, bytes: bytes)
      integers = [0, max(1, decimal.digits.count), decimal.scale]
    }
    for (index, integer) in integers.enumerated() where integer != 0 { writer.append(index + 1, integer: integer) }
    return writer.bytes
  }
}
