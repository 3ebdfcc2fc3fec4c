import Protobuf

/// The values of one encoded message, ordered by field number. Unknown fields and replaced oneof members are left out.
struct ProtobufEntries {
  struct Entry {
    let field: ProtobufField
    let value: ProtobufValue
  }

  /// Bounds the memory for one record. A packed run counts once.
  static let countMax: Int = 2_000_000

  private var rest: ArraySlice<Entry>

  var count: Int { self.rest.count }

  /// A message that occurs in several parts is their merge.
  init(_ parts: [ProtobufValue], type: ProtobufType, countMax: Int = Self.countMax) throws(SchemaError) {
    var entries: [Entry] = []
    var (isSorted, previous, oneofCount): (Bool, Int, Int) = (true, 0, 0)
    entries.reserveCapacity(min(type.fields.count, 16))
    do {
      for part in parts {
        var reader: ProtobufReader = ProtobufReader(part.content)
        while entries.count <= countMax, let (number, wireType): (Int, UInt8) = try reader.nextTag() {
          let value: ProtobufValue = try wireType == 3 ? .bytes(reader.group(number)) : reader.value(of: number, wireType: wireType)
          guard let field: ProtobufField = type.field(number),
            wireType == field.kind.wireType || wireType == 2 && field.isRepeated && field.kind.isPackable && !value.isZero
          else { continue }
          (isSorted, previous) = (isSorted && previous <= number, number)
          if field.oneof != nil { oneofCount += 1 }
          entries.append(Entry(field: field, value: value))
        }
      }
    } catch {
      throw SchemaError("malformed \(type.fullName): \(error)")
    }
    guard entries.count <= countMax else { throw SchemaError("more than \(Self.countMax) values") }
    if oneofCount > 1 { entries = Self.withoutReplacedMembers(entries) }
    if !isSorted { entries.sort { $0.field.number < $1.field.number } }
    self.rest = entries[...]
  }

  /// Removes and returns the occurrences of the next field that is set. The result is never empty.
  mutating func next() -> ArraySlice<Entry>? {
    while let field: ProtobufField = self.rest.first?.field {
      let run: ArraySlice<Entry> = self.rest.prefix { $0.field === field }
      self.rest = self.rest[run.endIndex...]
      if !field.omitsZero || !run[run.endIndex - 1].value.isZero { return run }
    }
    return nil
  }

  func all(_ number: Int) -> [ProtobufValue] { self.rest.compactMap { $0.field.number == number ? $0.value : nil } }
  func last(_ number: Int) -> ProtobufValue { self.rest.last { $0.field.number == number }?.value ?? .varint(0) }

  /// Visits the elements of a repeated field, packed or not.
  static func forEach(_ values: [ProtobufValue], of field: ProtobufField, _ body: (ProtobufValue) throws(SchemaError) -> Void)
    throws(SchemaError)
  {
    for value in values {
      guard field.kind.isPackable, case .bytes(let packed) = value else {
        try body(value)
        continue
      }
      var reader: ProtobufReader = ProtobufReader(packed)
      while !reader.isAtEnd {
        guard let element: ProtobufValue = try? reader.value(of: field.number, wireType: field.kind.wireType) else {
          throw SchemaError("malformed packed values")
        }
        try body(element)
      }
    }
  }

  private static func withoutReplacedMembers(_ entries: [Entry]) -> [Entry] {
    var winners: [String: Int] = [:]
    var kept: [Entry] = []
    for entry in entries.reversed() {
      if let oneof: String = entry.field.oneof {
        let wins: Bool = winners[oneof] ?? entry.field.number == entry.field.number
        winners[oneof] = wins ? entry.field.number : 0
        if !wins { continue }
      }
      kept.append(entry)
    }
    return kept.reversed()
  }
}
