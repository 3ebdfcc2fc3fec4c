import CPosix
import CommandSupport
import JSON
import KafkaClient
import Records

/// The conditions of a search. A record must meet all of them.
package struct RecordFilter: Sendable {
  private typealias Bytes = UnsafeRawBufferPointer

  /// Any of them.
  private let keys: [[UInt8]]
  /// Each in all its spellings, and in lower case if the case is ignored.
  private let texts: [[[UInt8]]]
  private let ignoresCase: Bool
  private var headers: [(name: [UInt8], value: [UInt8]?)] = []
  private var fields: [FieldCondition] = []
  private let decoder: RecordDecoder?

  /// - Parameters:
  ///   - texts: each must be in the key, the value or a header's value.
  ///   - headers: `name` or `name=value`.
  ///   - fields: `path` or `path=value`.
  package init(
    keys: [String] = [], texts: [String] = [], ignoresCase: Bool = false, headers: [String] = [], fields: [String] = [],
    decoder: RecordDecoder? = nil
  ) throws(CommandFailure) {
    if texts.contains("") { throw CommandFailure("the text to search for is empty") }
    // A decoded string has quotes.
    self.keys = keys.map { Array($0.utf8) } + (decoder == nil ? [] : keys.map { JSONValue.string($0).bytes })
    (self.ignoresCase, self.decoder) = (ignoresCase, decoder)
    self.texts = texts.map { Self.spellings(of: $0, ignoresCase: ignoresCase) }
    for header in headers {
      let (name, value): (String, String?) = try Self.split(header, "a header as NAME or NAME=VALUE")
      self.headers.append((Array(name.utf8), value.map { Array($0.utf8) }))
    }
    for field in fields {
      let (path, value): (String, String?) = try Self.split(field, "a field as PATH or PATH=VALUE, such as user.id=42")
      // These would silently match nothing.
      if path.contains(where: { "<>".contains($0) }) || "!~ ".contains(path.suffix(1)) || value?.hasPrefix("=") == true {
        throw CommandFailure("cannot search for '\(field)': write PATH=VALUE without spaces; there are no other operators")
      }
      var wanted: String? = value
      if let value, case .string(let unquoted)? = try? JSONParser.parse(value) { wanted = unquoted }
      self.fields.append(FieldCondition(JSONFieldTest(path: path, value: wanted)))
    }
  }

  /// Python and others write each character outside ASCII as a JSON escape, such as `\u00c4`.
  private static func spellings(of text: String, ignoresCase: Bool) -> [[UInt8]] {
    let lower: String = text.lowercased()
    let cases: [String] = ignoresCase ? [text, lower, text.uppercased(), lower.prefix(1).uppercased() + lower.dropFirst()] : [text]
    let escaped: [String] = cases.flatMap { text in
      [false, true].map { isUpper in
        text.utf16.map { unit -> String in
          unit < 0x80 ? String(Unicode.Scalar(UInt8(unit))) : "\\u" + String(0x10000 + Int(unit), radix: 16, uppercase: isUpper).dropFirst()
        }.joined()
      }
    }
    return Array(Set(([text] + escaped).map { Array((ignoresCase ? $0.lowercased() : $0).utf8) }))
  }

  private static func split(_ text: String, _ form: String) throws(CommandFailure) -> (String, String?) {
    let parts: [Substring] = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
    if parts[0].isEmpty { throw CommandFailure("cannot search for '\(text)': write \(form)") }
    return (String(parts[0]), parts.count == 2 ? String(parts[1]) : nil)
  }

  package var isEmpty: Bool { self.keys.isEmpty && self.texts.isEmpty && self.headers.isEmpty && self.fields.isEmpty }

  /// Must precede `forEachMatch`.
  package func prepare(_ batch: ConsumedBatch) async throws(KafkaError) { try await self.decoder?.prepare(batch) }

  /// Calls `body` for each match, until it returns false. Text is first looked for in the whole batch, which rules most out.
  package func forEachMatch(in batch: ConsumedBatch, _ body: (StoredRecord) -> Bool) throws(KafkaError) {
    let (isLogAppendTime, isEmpty): (Bool, Bool) = (batch.view.header.attributes.isLogAppendTime, self.isEmpty)
    var (isCandidate, buffers): (Bool, RecordDecoder.Buffers) = (isEmpty || self.decoder?.hasWork == true, .init())
    let decoder: RecordDecoder? = self.decoder
    try batch.forEachRaw { offset, timestamp, raw, bytes in
      isCandidate = isCandidate || self.texts.allSatisfy { self.hasText($0, bytes) }
      if !isCandidate { return false }
      let record: StoredRecord = StoredRecord(
        partition: batch.partition, offset: offset, timestamp: timestamp, isLogAppendTime: isLogAppendTime, raw: raw, bytes: bytes)
      if let decoder { return decoder.withDecoded(record, &buffers) { isEmpty || self.matches($0) ? body($0) : true } }
      return isEmpty || self.matches(record) ? body(record) : true
    }
  }

  private func matches(_ record: StoredRecord) -> Bool {
    if !self.keys.isEmpty, !self.keys.contains(where: { Self.equal($0, record.key) }) { return false }
    for header in self.headers {
      var isFound: Bool = false
      record.forEachHeader { name, value in
        isFound = isFound || Self.equal(header.name, name) && header.value.map { Self.equal($0, value) } ?? true
      }
      if !isFound { return false }
    }
    for text in self.texts where !self.hasText(text, record.value) && !self.hasText(text, record.key) {
      var isFound: Bool = false
      record.forEachHeader { _, value in isFound = isFound || self.hasText(text, value) }
      if !isFound { return false }
    }
    for field in self.fields { guard let value = record.value, field.matches(value) else { return false } }
    return true
  }

  private func hasText(_ spellings: [[UInt8]], _ bytes: Bytes?) -> Bool {
    guard let bytes else { return false }
    return spellings.contains { self.hasSpelling($0, bytes) }
  }

  private func hasSpelling(_ text: [UInt8], _ bytes: Bytes) -> Bool {
    guard self.ignoresCase else { return Self.has(text, bytes) }
    if text.contains(where: { $0 >= 0x80 }) {
      return Array(String(decoding: bytes, as: UTF8.self).lowercased().utf8).withUnsafeBytes { Self.has(text, $0) }
    }
    return withUnsafeTemporaryAllocation(byteCount: bytes.count, alignment: 1) { folded in
      for index in 0..<bytes.count { folded[index] = bytes[index] | (bytes[index] &- UInt8(ascii: "A") < 26 ? 0x20 : 0) }
      return Self.has(text, Bytes(rebasing: folded[..<bytes.count]))
    }
  }

  private static func has(_ part: [UInt8], _ bytes: Bytes) -> Bool { apus_find(bytes.baseAddress, bytes.count, part, part.count) >= 0 }

  private static func equal(_ wanted: [UInt8], _ bytes: Bytes?) -> Bool { bytes?.count == wanted.count && bytes!.elementsEqual(wanted) }
}
