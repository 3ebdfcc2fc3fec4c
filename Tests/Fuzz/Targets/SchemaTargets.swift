import JSON
import Schemas
import Subjects

enum SchemaTargets {
  static func schema(_ format: SchemaFormat, _ bytes: [UInt8]) {
    func parse(_ text: some Collection<UInt8>) -> ParsedSchema? {
      try? ParsedSchema(format: format, parsing: String(decoding: text, as: UTF8.self), references: [])
    }
    let parts = bytes.split(separator: UInt8(ascii: "~"), maxSplits: 3, omittingEmptySubsequences: false) + [[], [], []]
    guard let schema = parse(parts[0]) else { return }
    // A registry stores these texts, and parses them again.
    precondition(parse(schema.canonicalText.utf8) != nil && parse(schema.normalizedText.utf8) != nil)
    if let other = parse(parts[1]) { _ = (schema.incompatibilities(reading: other), other.incompatibilities(reading: schema)) }
    var encoded: [UInt8] = []
    try? schema.encode(parts[2].withUnsafeBytes { try JSONParser.parse($0, keepsNumberText: true) }, message: [0], into: &encoded)
    for payload in [encoded[...], parts[3], encoded.dropLast(parts[3].count) + parts[3]] {
      var text: [UInt8] = []
      guard (try? schema.decode(payload, message: [0], into: &text)) != nil else { continue }
      precondition(String(validating: text, as: UTF8.self) != nil && !text.contains(UInt8(ascii: "\n")))
    }
  }

  static func registry(_ bytes: [UInt8]) {
    var machine = RegistryMachine { input in
      input.enumerated().reduce(into: [UInt8](repeating: 0, count: 16)) { $0[$1.offset % 16] = $0[$1.offset % 16] &* 31 &+ $1.element }
    }
    for line in bytes.split(separator: UInt8(ascii: "\n")) {
      let words = line.split(separator: UInt8(ascii: " "), maxSplits: 2).map(Array.init) + [[], [], []]
      _ = machine.replay(key: words[0], value: words[1].isEmpty ? nil : words[1])
      let request = RegistryRequest(
        method: String(decoding: words[0], as: UTF8.self), target: String(decoding: words[1], as: UTF8.self), body: words[2])
      for record in machine.decide(request, allows: { _ in true }).records {
        precondition(machine.replay(key: record.key, value: record.value) == nil)
      }
    }
  }
}
