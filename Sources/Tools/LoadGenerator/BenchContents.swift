import Base

/// What the values of a benchmark are made of: their size on the disk depends on nothing else.
package enum BenchContents: String, CaseIterable {
  /// Bytes of which a share is random and the rest repeats.
  case random
  /// Lines that services log, in JSON.
  case logs
  /// Events as a schema packs them, without names: numbers of varying length, some text.
  case events

  private static let services = ["checkout", "catalog", "search", "payments", "accounts", "gateway", "recommendations", "inventory"]
  private static let paths = ["/api/v1/items", "/api/v1/cart", "/api/v2/orders", "/health", "/api/v1/users/profile", "/static/app.js"]
  private static let messages = [
    "request completed", "cache miss, reading from the database", "retrying after a timeout of the upstream", "user signed in",
    "the token has expired", "payment authorised", "item reserved", "slow query",
  ]
  private static let cities = ["Berlin", "Lagos", "São Paulo", "Osaka", "Toronto", "Jakarta", "Kraków", "Nairobi", "Lima", "Perth"]

  /// One value. `number` counts them.
  func value(_ number: Int, using generator: inout SeededGenerator) -> [UInt8] {
    switch self {
    case .random: []
    case .logs: Self.logLine(number, &generator)
    case .events: Self.event(number, &generator)
    }
  }

  private static func logLine(_ number: Int, _ generator: inout SeededGenerator) -> [UInt8] {
    func pick(_ choices: [String]) -> String { choices[Int.random(in: 0..<choices.count, using: &generator)] }
    let time = 1_790_000_000_000 + number * 3 + Int.random(in: 0...2, using: &generator)
    let isSlow = Int.random(in: 0..<20, using: &generator) == 0
    var line = "{\"timestamp\":\(time),\"level\":\"\(isSlow ? "WARN" : "INFO")\",\"service\":\"\(pick(self.services))\","
    line += "\"host\":\"node-\(Int.random(in: 1...40, using: &generator)).eu-west-1\",\"message\":\"\(pick(self.messages))\","
    line += "\"http\":{\"method\":\"\(pick(["GET", "GET", "GET", "POST", "PUT"]))\",\"path\":\"\(pick(self.paths))\",\"status\":"
    line += "\(Int.random(in: 0..<30, using: &generator) == 0 ? 500 : 200)},\"trace_id\":\"\(String(generator.next(), radix: 16))\","
    line += "\"user_id\":\(Int.random(in: 1...2_000_000, using: &generator)),"
    line += "\"duration_ms\":\(Int.random(in: 1...(isSlow ? 4_000 : 90), using: &generator))}"
    return Array(line.utf8)
  }

  private static func event(_ number: Int, _ generator: inout SeededGenerator) -> [UInt8] {
    var bytes: [UInt8] = [0, 0, 0, 0, 17]
    func append(varint value: Int) {
      var rest = UInt64(bitPattern: Int64((value << 1) ^ (value >> 63)))
      while rest >= 0x80 {
        bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
        rest >>= 7
      }
      bytes.append(UInt8(rest))
    }
    func append(text: String) {
      append(varint: text.utf8.count)
      bytes += text.utf8
    }
    append(varint: 1_790_000_000_000 + number * 7)
    append(varint: Int.random(in: 1...50_000_000, using: &generator))
    append(varint: Int.random(in: 0..<6, using: &generator))
    append(text: self.cities[Int.random(in: 0..<self.cities.count, using: &generator)])
    let latitude = Double.random(in: -60...60, using: &generator).bitPattern
    for shift in stride(from: 0, to: 64, by: 8) { bytes.append(UInt8(truncatingIfNeeded: latitude >> shift)) }
    for _ in 0..<Int.random(in: 1...4, using: &generator) {
      append(text: "SKU-\(100_000 + Int.random(in: 0..<3_000, using: &generator))")
      append(varint: Int.random(in: 1...5, using: &generator))
      append(varint: Int.random(in: 99...99_900, using: &generator))
    }
    append(varint: 0)
    return bytes
  }
}
