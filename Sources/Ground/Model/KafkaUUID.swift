import Base

/// A 128-bit identifier in Kafka's form: topic ids, directory ids, incarnation ids and (as text) cluster ids.
///
/// Its text form is unpadded URL-safe base64 of the 16 bytes, 22 characters (`org.apache.kafka.common.Uuid`).
public struct KafkaUUID: Hashable, Sendable, Comparable, CustomStringConvertible {
  public var high: UInt64
  public var low: UInt64

  public init(high: UInt64, low: UInt64) { (self.high, self.low) = (high, low) }

  /// All zero: "no id".
  public static let zero = KafkaUUID(high: 0, low: 0)
  /// Reserved by Kafka for the metadata topic `__cluster_metadata`.
  public static let metadataTopic = KafkaUUID(high: 0, low: 1)

  /// A version-4 UUID drawn from `generator`; never reserved, and never with a leading dash in its text, as Kafka's tools assume.
  public static func random(using generator: inout some RandomNumberGenerator) -> KafkaUUID {
    while true {
      let high = (generator.next() & 0xFFFF_FFFF_FFFF_0FFF) | 0x4000
      let low = (generator.next() & 0x3FFF_FFFF_FFFF_FFFF) | 0x8000_0000_0000_0000
      let id = KafkaUUID(high: high, low: low)
      if !id.description.hasPrefix("-") { return id }
    }
  }

  public var description: String {
    let value: UInt128 = UInt128(self.high) << 64 | UInt128(self.low)
    return Base64Text.urlSafe((0..<16).map { (index: Int) -> UInt8 in UInt8(truncatingIfNeeded: value >> (120 - 8 * index)) })
  }

  /// Parses the text form; nil unless it is exactly 22 characters of URL-safe base64.
  public init?(_ text: some StringProtocol) {
    guard text.utf8.count == 22, !text.utf8.contains(where: { "+/=".utf8.contains($0) }),
      let bytes: [UInt8] = Base64Text.decode(String(text))
    else { return nil }
    let value: UInt128 = bytes.reduce(0) { $0 << 8 | UInt128($1) }
    self.init(high: UInt64(value >> 64), low: UInt64(truncatingIfNeeded: value))
  }

  public static func < (a: KafkaUUID, b: KafkaUUID) -> Bool { (a.high, a.low) < (b.high, b.low) }
}
