import Base

/// Turns one binary record into JSON in a single pass.
struct AvroDecoder {
  private typealias Node = AvroDecodingPlan.Node
  private typealias Part = AvroDecodingPlan.Part

  private let types: [AvroType]
  private let plan: AvroDecodingPlan
  private var input: AvroInput
  private let outputMax: Int
  /// Nulls and empty records take no input, so a few bytes could stand for billions of them.
  private var emptyValuesLeft: Int = SchemaLimits.stepsMax
  /// Set by a value that does not have the usual shape of its type.
  private var wasUnusual: Bool = false

  init(types: [AvroType], plan: AvroDecodingPlan, input: UnsafeRawBufferPointer, outputStart: Int) {
    (self.types, self.plan, self.input) = (types, plan, AvroInput(bytes: input))
    self.outputMax = outputStart + SchemaLimits.decodedBytesMax
  }

  mutating func decode(_ root: Int, into output: inout [UInt8]) throws(AvroFailure) {
    if self.plan.nodes[root].kind == .bytes {
      try Self.binary(self.input.take(self.input.remaining), self.plan.nodes[root].logical, &output)
    } else {
      try self.value(root, depth: 0, &output)
    }
    guard output.count <= self.outputMax else { throw .tooLarge }
    guard self.input.remaining == 0 else { throw AvroFailure("unexpected data after the value at byte \(self.input.position)") }
  }

  /// `depth` counts JSON arrays and objects, so that the JSON parser accepts whatever is written here.
  private mutating func value(_ type: Int, depth: Int, _ output: inout [UInt8]) throws(AvroFailure) {
    guard depth < SchemaLimits.nestingMax else { throw .tooDeep }
    guard output.count <= self.outputMax else { throw .tooLarge }
    let node: Node = self.plan.nodes[type]
    switch node.kind {
    case .null: Self.word("null", &output)
    case .boolean:
      let byte: UInt8 = try self.input.take(1)[0]
      guard byte < 2 else { throw AvroFailure("\(byte) is not a boolean") }
      Self.word(byte == 1 ? "true" : "false", &output)
    case .int, .long:
      let number: Int64 = node.kind == .int ? try self.input.int() : try self.input.long()
      if node.logical != .plain {
        if node.logical.appendTime(number, to: &output) { return }
        self.wasUnusual = true
      }
      AvroJSON.append(number, to: &output)
    case .float: self.real(Float(bitPattern: UInt32(littleEndian: try self.input.take(4).loadUnaligned(as: UInt32.self))), &output)
    case .double: self.real(Double(bitPattern: UInt64(littleEndian: try self.input.take(8).loadUnaligned(as: UInt64.self))), &output)
    case .string: try self.string(self.input.sized(), &output)
    case .bytes: try Self.binary(self.input.sized(), node.logical, &output)
    case .fixed: try Self.binary(self.input.take(node.size), node.logical, &output)
    case .enum: self.text(try self.choice(of: node).text, &output)
    case .union: try self.branch(self.choice(of: node), of: type, depth: depth, &output)
    case .record: try self.record(type, node.parts, depth: depth, &output)
    case .array, .map: try self.blocks(of: self.plan.parts[node.parts.lowerBound].type, isMap: node.kind == .map, depth: depth, &output)
    }
  }

  private mutating func record(_ type: Int, _ fields: Range<Int>, depth: Int, _ output: inout [UInt8]) throws(AvroFailure) {
    output.append(UInt8(ascii: "{"))
    for index in fields {
      let field: Part = self.plan.parts[index]
      let start: Int = self.input.position
      self.text(field.text, &output)
      do { try self.value(field.type, depth: depth + 1, &output) } catch {
        throw error.within(field: self.types[type].fields[index - fields.lowerBound].name)
      }
      if self.input.position == start { try self.countEmptyValues(1) }
    }
    output.append(UInt8(ascii: "}"))
  }

  private mutating func blocks(of type: Int, isMap: Bool, depth: Int, _ output: inout [UInt8]) throws(AvroFailure) {
    output.append(isMap ? UInt8(ascii: "{") : UInt8(ascii: "["))
    var total: Int = 0
    while let count: Int = try self.input.block() {
      for index in 0..<count {
        if total > 0 { output.append(UInt8(ascii: ",")) }
        let start: Int = self.input.position
        let key: UnsafeRawBufferPointer? = isMap ? try self.input.sized() : nil
        if let key: UnsafeRawBufferPointer = key {
          try self.string(key, &output)
          output.append(UInt8(ascii: ":"))
        }
        do { try self.value(type, depth: depth + 1, &output) } catch {
          throw key.map { error.within(field: String(decoding: $0, as: UTF8.self)) } ?? error.within(item: String(total))
        }
        // If one item is empty, all are.
        if index == 0, self.input.position == start { try self.countEmptyValues(count) }
        total += 1
      }
    }
    output.append(isMap ? UInt8(ascii: "}") : UInt8(ascii: "]"))
  }

  private mutating func countEmptyValues(_ count: Int) throws(AvroFailure) {
    guard count <= self.emptyValuesLeft else { throw AvroFailure("more than \(SchemaLimits.stepsMax) values of zero bytes") }
    self.emptyValuesLeft -= count
  }

  private mutating func choice(of node: Node) throws(AvroFailure) -> Part {
    let index: Int = Int(try self.input.long())
    guard index >= 0, index < node.parts.count else { throw AvroFailure("\(node.kind.rawValue) index \(index) is out of range") }
    return self.plan.parts[node.parts.lowerBound + index]
  }

  private mutating func branch(_ branch: Part, of union: Int, depth: Int, _ output: inout [UInt8]) throws(AvroFailure) {
    switch branch.wrapping {
    case .never: return try self.value(branch.type, depth: depth, &output)
    case .always: break
    case .ifUnusual:
      let (position, count): (Int, Int) = (self.input.position, output.count)
      self.wasUnusual = false
      try self.value(branch.type, depth: depth, &output)
      guard self.wasUnusual else { return }
      self.input.position = position
      output.removeLast(output.count - count)
    case .ifKeyIsLabel:
      var ahead: AvroInput = self.input
      guard try ahead.block() == 1, self.types[union].positions[String(decoding: try ahead.sized(), as: UTF8.self)] != nil else {
        return try self.value(branch.type, depth: depth, &output)
      }
    }
    output.append(UInt8(ascii: "{"))
    self.text(self.plan.nodes[branch.type].label, &output)
    output.append(UInt8(ascii: ":"))
    try self.value(branch.type, depth: depth + 1, &output)
    output.append(UInt8(ascii: "}"))
  }

  private func text(_ range: Range<Int>, _ output: inout [UInt8]) {
    self.plan.text.withUnsafeBytes { output.append(contentsOf: UnsafeRawBufferPointer(rebasing: $0[range])) }
  }

  private static func word(_ word: StaticString, _ output: inout [UInt8]) {
    output.append(contentsOf: UnsafeRawBufferPointer(start: word.utf8Start, count: word.utf8CodeUnitCount))
  }

  private func string(_ bytes: UnsafeRawBufferPointer, _ output: inout [UInt8]) throws(AvroFailure) {
    guard output.count + bytes.count <= self.outputMax else { throw .tooLarge }
    guard AvroJSON.append(string: bytes, to: &output) else { throw AvroFailure("a string is not UTF-8") }
  }

  private mutating func real(_ value: some BinaryFloatingPoint & TextOutputStreamable, _ output: inout [UInt8]) {
    var stream: AvroByteStream = AvroByteStream()
    swap(&stream.bytes, &output)
    if value.isFinite {
      value.write(to: &stream)
    } else {
      stream.write("\"\(AvroJSON.name(ofNonFinite: Double(value)))\"")
      self.wasUnusual = true
    }
    swap(&stream.bytes, &output)
  }

  private static func binary(_ bytes: UnsafeRawBufferPointer, _ logical: AvroLogicalType, _ output: inout [UInt8]) throws(AvroFailure) {
    guard bytes.count <= SchemaLimits.decodedBytesMax else { throw .tooLarge }
    if case .decimal(_, let scale) = logical { return try AvroDecimal.append(bytes, scale: Int(scale), to: &output) }
    if logical == .bigDecimal {
      var inner: AvroInput = AvroInput(bytes: bytes)
      return try AvroDecimal.append(inner.sized(), scale: Int(inner.int()), to: &output)
    }
    output.append(UInt8(ascii: "\""))
    if logical == .uuid {
      AvroLogicalType.appendUUID(bytes, to: &output)
    } else if logical == .duration {
      AvroLogicalType.appendDuration(bytes, to: &output)
    } else {
      Base64Text.append(bytes, to: &output)
    }
    output.append(UInt8(ascii: "\""))
  }
}

/// Reads the elements of Avro's binary encoding, with bounds checks.
private struct AvroInput {
  let bytes: UnsafeRawBufferPointer
  var position: Int = 0

  var remaining: Int { self.bytes.count - self.position }

  mutating func long() throws(AvroFailure) -> Int64 {
    do { return try Varint.readSigned64(self.bytes, at: &self.position) } catch {
      throw AvroFailure(error == .truncated ? "the record is truncated" : "an integer has more than 64 bits")
    }
  }

  mutating func int() throws(AvroFailure) -> Int64 {
    let value: Int64 = try self.long()
    guard Int32(exactly: value) != nil else { throw AvroFailure("an int has more than 32 bits") }
    return value
  }

  mutating func take(_ count: Int) throws(AvroFailure) -> UnsafeRawBufferPointer {
    guard count >= 0, count <= self.remaining else { throw AvroFailure(count < 0 ? "a length is negative" : "the record is truncated") }
    self.position += count
    return UnsafeRawBufferPointer(rebasing: self.bytes[self.position - count..<self.position])
  }

  mutating func sized() throws(AvroFailure) -> UnsafeRawBufferPointer { try self.take(Int(self.long())) }

  /// The item count of the next block, or nil at the end. A negative count is followed by the block's size.
  mutating func block() throws(AvroFailure) -> Int? {
    let count: Int64 = try self.long()
    if count < 0 { _ = try self.long() }
    return count == 0 ? nil : Int(clamping: count.magnitude)
  }
}

/// Receives the digits of a float. Its `description` would allocate above 15 characters.
private struct AvroByteStream: TextOutputStream {
  var bytes: [UInt8] = []

  mutating func write(_ text: String) { self.bytes += text.utf8 }

  /// The standard library prefers this to `write`.
  mutating func _writeASCII(_ buffer: UnsafeBufferPointer<UInt8>) { self.bytes.append(contentsOf: UnsafeRawBufferPointer(buffer)) }
}
