import Base
import ClusterAdmin
import CommandSupport
import FoundationEssentials
import JSON
import KafkaClient
import Records
import Schemas

/// How `consume --format` writes a record: kcat's tokens (kcat -f).
struct RecordFormat: Hashable, Sendable {
  enum Token: Hashable, Sendable {
    case literal([UInt8])
    case value, valueByteCount, key, keyByteCount, timestamp, topic, partition, offset, headers
    /// The value's byte count as four bytes, the most significant first.
    case valueByteCountBinary
  }

  struct Failure: Error, Hashable, CustomStringConvertible {
    var description: String
  }

  let tokens: [Token]

  /// `%s` value, `%S` its length in bytes (-1: null), `%R` the same as a binary big-endian int32, `%k` key, `%K` its length, `%T` timestamp
  /// in milliseconds, `%h` headers as name=value with commas, `%t` topic, `%p` partition, `%o` offset, `%%` a percent sign; `\n`, `\r`,
  /// `\t`, `\\`, `\0` and `\xHH` are what they are in C.
  ///
  /// - Parameter mayBeRpk: rejects what means something else in rpk, unless a token shows that the format is kcat's.
  init(_ text: String, mayBeRpk: Bool = false) throws(Failure) {
    var letters: String = ""
    var hasModifier: Bool = false
    var tokens: [Token] = []
    var literal: [UInt8] = []
    var bytes = Array(text.utf8)[...]
    while let byte = bytes.popFirst() {
      switch byte {
      case UInt8(ascii: "%"):
        guard let letter = bytes.popFirst() else {
          throw Failure(description: "the format ends with a lone '%'; write '%%' for a percent sign")
        }
        if letter == UInt8(ascii: "%") {
          literal.append(letter)
          continue
        }
        guard let token = Self.token(letter) else {
          let known = "%s %S %R %k %K %T %h %t %p %o %%"
          throw Failure(description: "'%\(Character(UnicodeScalar(letter)))' is not a token; valid tokens: \(known)")
        }
        if !literal.isEmpty { tokens.append(.literal(literal)) }
        literal = []
        tokens.append(token)
        letters.unicodeScalars.append(UnicodeScalar(letter))
        if bytes.first == UInt8(ascii: "{") { hasModifier = true }
      case UInt8(ascii: "\\"): literal.append(try Self.escape(&bytes))
      default: literal.append(byte)
      }
    }
    if !literal.isEmpty { tokens.append(.literal(literal)) }
    self.tokens = tokens
    guard mayBeRpk || letters.contains(where: "vd".contains), !letters.contains(where: "sSR".contains) else { return }
    if hasModifier { throw Failure(description: "rpk's modifiers, such as %v{hex}, are not supported; use --json, or \\x7B for a brace") }
    if letters.contains("T") {
      throw Failure(description: "'%T' is the timestamp in kcat and the topic's length in rpk; use %d for the timestamp")
    }
  }

  private static func token(_ letter: UInt8) -> Token? {
    switch letter {
    case UInt8(ascii: "s"), UInt8(ascii: "v"): .value
    case UInt8(ascii: "S"): .valueByteCount
    case UInt8(ascii: "R"): .valueByteCountBinary
    case UInt8(ascii: "k"): .key
    case UInt8(ascii: "K"): .keyByteCount
    case UInt8(ascii: "T"), UInt8(ascii: "d"): .timestamp
    case UInt8(ascii: "h"): .headers
    case UInt8(ascii: "t"): .topic
    case UInt8(ascii: "p"): .partition
    case UInt8(ascii: "o"): .offset
    default: nil
    }
  }

  static func escape(_ bytes: inout ArraySlice<UInt8>) throws(Failure) -> UInt8 {
    switch bytes.popFirst() {
    case nil: throw Failure(description: "the format ends with a lone '\\'")
    case UInt8(ascii: "n")?: return 0x0A
    case UInt8(ascii: "r")?: return 0x0D
    case UInt8(ascii: "t")?: return 0x09
    case UInt8(ascii: "0")?: return 0x00
    case UInt8(ascii: "x")?:
      guard let value = UInt8(String(decoding: bytes.prefix(2), as: UTF8.self), radix: 16), bytes.count >= 2 else {
        throw Failure(description: "'\\x' needs two hexadecimal digits")
      }
      bytes = bytes.dropFirst(2)
      return value
    // As in kcat, anything else stands for itself.
    case let other?: return other
    }
  }
}

extension RecordFormat {
  /// Writes the record. Nulls are written as nothing.
  func append(_ record: StoredRecord, topic: [UInt8], to output: inout [UInt8]) {
    for token in self.tokens {
      switch token {
      case .literal(let bytes): output.append(contentsOf: bytes)
      case .value: if let value = record.value { TerminalText.appendData(value, to: &output) }
      case .valueByteCount: DecimalText.append(Int64(record.value?.count ?? -1), to: &output)
      case .valueByteCountBinary:
        withUnsafeBytes(of: Int32(clamping: record.value?.count ?? -1).bigEndian) { output.append(contentsOf: $0) }
      case .key: if let key = record.key { TerminalText.appendData(key, to: &output) }
      case .keyByteCount: DecimalText.append(Int64(record.key?.count ?? -1), to: &output)
      case .timestamp: DecimalText.append(record.timestamp, to: &output)
      case .topic: output.append(contentsOf: topic)
      case .partition: DecimalText.append(Int64(record.partition.partition), to: &output)
      case .offset: DecimalText.append(record.offset, to: &output)
      case .headers:
        var isFirst = true
        record.forEachHeader { name, value in
          if !isFirst { output.append(UInt8(ascii: ",")) }
          isFirst = false
          TerminalText.appendData(name, to: &output)
          output.append(UInt8(ascii: "="))
          if let value { TerminalText.appendData(value, to: &output) } else { output.append(contentsOf: "NULL".utf8) }
        }
      }
    }
  }
}

/// Writes records as kcat -J does, an object a line. A field that is not UTF-8 is repeated in base64.
enum RecordEnvelope {
  static func append(_ record: StoredRecord, to output: inout [UInt8]) {
    let start: Int = output.count
    output.append(contentsOf: #"{"topic":"#.utf8)
    JSONText.append(record.partition.topic, to: &output)
    output.append(contentsOf: #","partition":"#.utf8)
    DecimalText.append(Int64(record.partition.partition), to: &output)
    output.append(contentsOf: #","offset":"#.utf8)
    DecimalText.append(record.offset, to: &output)
    if let count = record.deliveryCount {
      output.append(contentsOf: #","deliveryCount":"#.utf8)
      DecimalText.append(Int64(count), to: &output)
    }
    output.append(contentsOf: (record.isLogAppendTime ? #","tstype":"logappend","ts":"# : #","tstype":"create","ts":"#).utf8)
    DecimalText.append(record.timestamp, to: &output)
    output.append(contentsOf: #","headers":"#.utf8)
    if !Self.appendHeaders(of: record, to: &output) {
      output.append(contentsOf: #","headersBase64":"#.utf8)
      Self.appendHeaders(of: record, asBase64: true, to: &output)
    }
    Self.append(#","key"#, record.key, record.decoded?.pointee.key, to: &output)
    Self.append(#","payload"#, record.value, record.decoded?.pointee.value, to: &output)
    TerminalText.escapeJSON(in: &output, from: start)
    output.append(contentsOf: "}\n".utf8)
  }

  /// Writes the members of a key or a value, whose names begin with `start`.
  private static func append(_ start: String, _ bytes: UnsafeRawBufferPointer?, _ decoded: DecodedPart?, to output: inout [UInt8]) {
    func begin(_ end: String) {
      output.append(contentsOf: start.utf8)
      output.append(contentsOf: end.utf8)
    }
    begin(#"":"#)
    if let json = decoded?.json, let tag = decoded?.tag {
      output.append(contentsOf: json)
      begin(#"SchemaId":"#)
      if case .id(let id) = tag { DecimalText.append(Int64(id), to: &output) } else { JSONText.append(tag.description, to: &output) }
      if let message = decoded?.message {
        begin(#"Message":"#)
        JSONText.append(message, to: &output)
      }
      begin(#"Encoded":""#)
      if let encoded = decoded?.encoded { Base64Text.append(encoded, to: &output) }
      output.append(UInt8(ascii: "\""))
      begin(#"Checksum":"#)
      DecimalText.append(OriginalBytes.checksum(json, message: decoded?.message), to: &output)
    } else if !Self.append(bytes, to: &output) {
      begin(#"Base64":"#)
      Self.append(bytes, asBase64: true, to: &output)
    }
    guard let error = decoded?.error else { return }
    begin(#"Error":"#)
    JSONText.append(error, to: &output)
  }

  /// Returns false if bytes were replaced.
  @discardableResult
  private static func appendHeaders(of record: StoredRecord, asBase64: Bool = false, to output: inout [UInt8]) -> Bool {
    var (isFirst, isExact) = (true, true)
    output.append(UInt8(ascii: "["))
    record.forEachHeader { name, value in
      if !isFirst { output.append(UInt8(ascii: ",")) }
      isFirst = false
      if !Self.append(name, asBase64: asBase64, to: &output) { isExact = false }
      output.append(UInt8(ascii: ","))
      if !Self.append(value, asBase64: asBase64, to: &output) { isExact = false }
    }
    output.append(UInt8(ascii: "]"))
    return isExact
  }

  /// Returns false if bytes were replaced.
  @discardableResult
  private static func append(_ bytes: UnsafeRawBufferPointer?, asBase64: Bool = false, to output: inout [UInt8]) -> Bool {
    if let bytes, !asBase64 { return JSONText.append(bytes, to: &output) }
    if let bytes { JSONText.append(Data(bytes).base64EncodedString(), to: &output) } else { output.append(contentsOf: "null".utf8) }
    return true
  }
}

/// Numbers without a `String` in between.
enum DecimalText {
  static func append(_ value: Int64, to output: inout [UInt8]) {
    if value < 0 { output.append(UInt8(ascii: "-")) }
    var rest = value.magnitude
    let start = output.count
    repeat {
      output.append(UInt8(ascii: "0") + UInt8(rest % 10))
      rest /= 10
    } while rest > 0
    output[start...].reverse()
  }
}
