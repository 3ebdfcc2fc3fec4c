/// What Confluent's serializers put before a record, or into a header, to name its schema. Protobuf's message indexes follow it.
public enum SchemaTag: Hashable, Sendable, CustomStringConvertible {
  case id(Int32)
  case guid(UInt128)

  public static func headerName(isKey: Bool) -> String { isKey ? "__key_schema_id" : "__value_schema_id" }

  /// Nil if the bytes do not start with one. Small binary numbers also begin with zeros, and no schema has the ID 0.
  public init?(startOf bytes: UnsafeRawBufferPointer, isHeader: Bool) {
    if bytes.count >= 5, bytes[0] == 0 {
      let id: Int32 = bytes[1..<5].reduce(0) { $0 << 8 | Int32($1) }
      guard id > 0 else { return nil }
      self = .id(id)
    } else {
      guard isHeader, bytes.count >= 17, bytes[0] == 1 else { return nil }
      self = .guid(bytes[1..<17].reduce(0) { $0 << 8 | UInt128($1) })
    }
  }

  public init?(guid text: String) {
    guard let number = UInt128(text.filter { $0 != "-" }, radix: 16) else { return nil }
    self = .guid(number)
  }

  public var byteCount: Int { if case .id = self { 5 } else { 17 } }

  public var description: String {
    switch self {
    case .id(let id): "\(id)"
    case .guid(let guid):
      (0..<32).map { ([8, 12, 16, 20].contains($0) ? "-" : "") + String(guid >> (124 - 4 * $0) & 15, radix: 16) }.joined()
    }
  }
}
