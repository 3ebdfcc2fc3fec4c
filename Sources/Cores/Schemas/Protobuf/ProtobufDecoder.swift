import Base
import JSON
import Protobuf

/// Writes a record in the proto3 JSON mapping, with the fields' own names.
struct ProtobufDecoder {
  private let types: [ProtobufType]
  private let messageByName: [String: Int]
  var showsDefaults: Bool = false
  private var output: [UInt8] = []
  private var outputMax: Int = 0
  private var depth: Int = 0
  /// What the enclosing messages leave of the limit.
  private var entriesMax: Int = ProtobufEntries.countMax
  /// An error adds each field that it leaves.
  private var failedFields: [String] = []

  init(types: [ProtobufType], messageByName: [String: Int]) { (self.types, self.messageByName) = (types, messageByName) }

  mutating func decode(_ payload: ArraySlice<UInt8>, type: Int, into output: inout [UInt8]) throws(SchemaError) {
    self.outputMax = output.count + SchemaLimits.decodedBytesMax
    swap(&self.output, &output)
    defer { swap(&self.output, &output) }
    do {
      try self.message([.bytes(payload)], type: type)
      try self.checkSize(adding: 0)
    } catch {
      throw self.failedFields.isEmpty ? error : SchemaError("field \(self.failedFields.reversed().joined(separator: ".")): \(error)")
    }
  }

  private mutating func put(_ character: Unicode.Scalar) { self.output.append(UInt8(ascii: character)) }

  private mutating func write(_ text: String, isQuoted: Bool = false) {
    if isQuoted { self.put("\"") }
    self.output += text.utf8
    if isQuoted { self.put("\"") }
  }

  private mutating func separate() { if self.output.last != UInt8(ascii: "{"), self.output.last != UInt8(ascii: "[") { self.put(",") } }

  private func checkSize(adding count: Int) throws(SchemaError) {
    guard self.output.count + count <= self.outputMax else {
      throw SchemaError("the JSON is larger than \(SchemaLimits.decodedBytesMax) bytes")
    }
  }

  private mutating func message(_ parts: [ProtobufValue], type: Int, hasBraces: Bool = true) throws(SchemaError) {
    guard self.depth < SchemaLimits.nestingMax else { throw SchemaError("messages are nested more than \(SchemaLimits.nestingMax) deep") }
    var entries: ProtobufEntries = try ProtobufEntries(parts, type: self.types[type], countMax: self.entriesMax)
    let outer: (Int, Int) = (self.depth, self.entriesMax)
    (self.depth, self.entriesMax) = (self.depth + 1, self.entriesMax - entries.count)
    defer { (self.depth, self.entriesMax) = outer }
    switch self.types[type].wellKnown {
    case nil:
      if hasBraces { self.put("{") }
      var unset: ArraySlice<ProtobufField> = self.showsDefaults ? self.types[type].fields[...] : []
      while let run: ArraySlice<ProtobufEntries.Entry> = entries.next() {
        try self.defaults(of: &unset, before: run[run.startIndex].field.number)
        try self.member(run)
      }
      try self.defaults(of: &unset, before: .max)
      if hasBraces { self.put("}") }
    case .any: try self.any(url: entries.last(1), content: entries.last(2))
    case .wrapper: try self.field(self.types[type].fields[0], entries.all(1))
    case .value:
      guard let run: ArraySlice<ProtobufEntries.Entry> = entries.next() else { return self.write("null") }
      try self.field(run[run.startIndex].field, run.map { $0.value })
    case let other?: try other.appendScalar(entries, to: &self.output)
    }
  }

  /// Writes the fields whose absence means zero or empty.
  private mutating func defaults(of fields: inout ArraySlice<ProtobufField>, before number: Int) throws(SchemaError) {
    while let field: ProtobufField = fields.first, field.number <= number {
      fields.removeFirst()
      // A skipped field costs time too.
      self.outputMax -= 1
      guard field.number < number, field.omitsZero || field.isRepeated, !field.isExtension else { continue }
      self.separate()
      self.write(field.name, isQuoted: true)
      self.put(":")
      try self.field(field, [])
    }
  }

  private mutating func member(_ run: ArraySlice<ProtobufEntries.Entry>) throws(SchemaError) {
    let last: ProtobufEntries.Entry = run[run.endIndex - 1]
    self.separate()
    self.write(last.field.name, isQuoted: true)
    self.put(":")
    do {
      if last.field.isRepeated || run.count > 1 {
        try self.field(last.field, run.map { $0.value })
      } else {
        try self.element(last.field, last.value)
      }
    } catch {
      self.failedFields.append(last.field.name)
      throw error
    }
  }

  private mutating func field(_ field: ProtobufField, _ values: [ProtobufValue]) throws(SchemaError) {
    guard field.isRepeated else {
      return try field.kind.isMessage ? self.message(values, type: field.type) : self.element(field, values.last ?? .varint(0))
    }
    if field.kind.isMessage, self.types[field.type].isMapEntry { return try self.map(values, entry: self.types[field.type]) }
    self.put("[")
    try ProtobufEntries.forEach(values, of: field) { value throws(SchemaError) in
      self.separate()
      try self.element(field, value)
    }
    self.put("]")
  }

  /// The last entry of a key wins.
  private mutating func map(_ values: [ProtobufValue], entry: ProtobufType) throws(SchemaError) {
    let kind: ProtobufKind = entry.fields[0].kind
    var seen: Set<ArraySlice<UInt8>> = []
    var kept: [(key: ArraySlice<UInt8>, entry: ProtobufValue)] = []
    for value in values.reversed() {
      let key: ProtobufValue = try ProtobufEntries([value], type: entry).last(1)
      let text: ArraySlice<UInt8> = kind == .string ? key.content : ArraySlice(kind.text(of: key).utf8)
      if seen.insert(text).inserted { kept.append((text, value)) }
    }
    self.put("{")
    for (key, value) in kept.reversed() {
      self.separate()
      try self.string(key)
      self.put(":")
      try self.field(entry.fields[1], ProtobufEntries([value], type: entry).all(2))
    }
    self.put("}")
  }

  private mutating func element(_ field: ProtobufField, _ value: ProtobufValue) throws(SchemaError) {
    try self.checkSize(adding: 0)
    switch field.kind {
    case .message, .group: try self.message([value], type: field.type)
    case .string: try self.string(value.content)
    case .bytes: try self.base64(value.content)
    case .enumeration:
      if self.types[field.type].wellKnown == .null { return self.write("null") }
      let name: String? = self.types[field.type].constantByNumber[value.int32]
      self.write(name ?? String(value.int32), isQuoted: name != nil)
    case .float, .double:
      let real: Double = field.kind.real(of: value)
      self.write(
        real.isFinite ? field.kind.text(of: value) : real.isNaN ? "NaN" : real < 0 ? "-Infinity" : "Infinity", isQuoted: !real.isFinite)
    case .int64, .uint64, .sint64, .fixed64, .sfixed64: self.write(field.kind.text(of: value), isQuoted: true)
    default: self.write(field.kind.text(of: value))
    }
  }

  private mutating func string(_ bytes: ArraySlice<UInt8>) throws(SchemaError) {
    try self.checkSize(adding: bytes.count)
    guard bytes.withUnsafeBytes({ JSONText.append($0, to: &self.output) }) else { throw SchemaError("the string is not valid UTF-8") }
  }

  private mutating func base64(_ bytes: ArraySlice<UInt8>) throws(SchemaError) {
    try self.checkSize(adding: bytes.count)
    self.put("\"")
    bytes.withUnsafeBytes { Base64Text.append($0, to: &self.output) }
    self.put("\"")
  }

  /// A message that the schema does not know is written as base64, under `@value`.
  private mutating func any(url: ProtobufValue, content: ProtobufValue) throws(SchemaError) {
    if url.isZero, content.isZero { return self.write("{}") }
    self.write("{\"@type\":")
    try self.string(url.content)
    if let type: Int = self.messageByName[ProtobufWellKnown.typeName(inURL: String(decoding: url.content, as: UTF8.self))] {
      if self.types[type].wellKnown != nil { self.write(",\"value\":") }
      try self.message([content], type: type, hasBraces: false)
    } else {
      self.write(",\"@value\":")
      try self.base64(content.content)
    }
    self.put("}")
  }
}
