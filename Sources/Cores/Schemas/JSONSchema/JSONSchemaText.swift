import JSON

/// Writes JSON with the numbers and escapes of Jackson, the library of Confluent's registry.
enum JSONSchemaText {
  case canonical
  /// With sorted names.
  case normalized
  /// Equal exactly if JSON Schema considers the values equal.
  case comparable

  func bytes(of value: JSONValue) throws(SchemaError) -> [UInt8] {
    var output: [UInt8] = []
    try self.append(value, to: &output)
    return output
  }

  private func append(_ value: JSONValue, to output: inout [UInt8]) throws(SchemaError) {
    switch value {
    case .string(let text): Self.append(string: text, to: &output)
    case .array(let items):
      output.append(UInt8(ascii: "["))
      for index in items.indices {
        if index > 0 { output.append(UInt8(ascii: ",")) }
        try self.append(items[index], to: &output)
      }
      output.append(UInt8(ascii: "]"))
    case .object(let members):
      output.append(UInt8(ascii: "{"))
      for (position, index) in self.order(of: members).enumerated() {
        if position > 0 { output.append(UInt8(ascii: ",")) }
        Self.append(string: members[index].0, to: &output)
        output.append(UInt8(ascii: ":"))
        try self.append(members[index].1, to: &output)
      }
      output.append(UInt8(ascii: "}"))
    default: output += (try JSONSchemaNumber(value, keepsScale: self != .comparable)?.text ?? value.text).utf8
    }
  }

  /// A repeated name keeps its first position and its last value.
  private func order(of members: [(String, JSONValue)]) -> [Int] {
    let names: [JSONSchemaName] = members.map { JSONSchemaName($0.0) }
    var last: [JSONSchemaName: Int] = [:]
    for index in names.indices { last[names[index]] = index }
    return (self == .canonical ? names : names.sorted()).compactMap { last.removeValue(forKey: $0) }
  }

  private static func append(string: String, to output: inout [UInt8]) {
    output.append(UInt8(ascii: "\""))
    for byte in string.utf8 {
      switch byte {
      case UInt8(ascii: "\""), UInt8(ascii: "\\"): output += [UInt8(ascii: "\\"), byte]
      case 8, 9, 10, 12, 13: output += [UInt8(ascii: "\\"), Array("btnvfr".utf8)[Int(byte) - 8]]
      case _ where byte < 0x20: output += "\\u00\(byte >> 4)\(String(byte & 15, radix: 16, uppercase: true))".utf8
      default: output.append(byte)
      }
    }
    output.append(UInt8(ascii: "\""))
  }
}
