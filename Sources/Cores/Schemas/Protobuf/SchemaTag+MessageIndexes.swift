import Base

extension SchemaTag {
  /// `message` is nil unless the schema is Protobuf.
  public func bytes(message: [Int]?) -> [UInt8] {
    var bytes: [UInt8] =
      switch self {
      case .id(let id): [0] + withUnsafeBytes(of: id.bigEndian, Array.init)
      case .guid(let guid): [1] + withUnsafeBytes(of: guid.bigEndian, Array.init)
      }
    guard let message else { return bytes }
    for number in message == [0] ? [0] : [message.count] + message {
      var rest: Int = number << 1
      while rest >= 0x80 {
        bytes.append(UInt8(rest & 0x7F) | 0x80)
        rest >>= 7
      }
      bytes.append(UInt8(rest))
    }
    return bytes
  }

  /// They are a count and the indexes, as zigzag varints. A count of 0 stands for the first message.
  public static func takeMessageIndexes(from bytes: inout ArraySlice<UInt8>) throws(SchemaError) -> [Int] {
    func next(limit: Int) throws(SchemaError) -> Int {
      if let value: UInt64 = try? Varint.take(from: &bytes, bitWidth: 28), value & 1 == 0, value >> 1 <= limit { return Int(value >> 1) }
      throw SchemaError("the Protobuf message indexes are invalid")
    }
    var indexes: [Int] = []
    for _ in 0..<(try next(limit: SchemaLimits.nestingMax)) { indexes.append(try next(limit: .max)) }
    return indexes.isEmpty ? [0] : indexes
  }
}
