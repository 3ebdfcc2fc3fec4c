import CPosix
import JSON

/// A `JSONFieldTest` behind a byte search, which rules out most records several times faster than a scan of their structure.
struct FieldCondition: Sendable {
  private let test: JSONFieldTest
  private let name: [UInt8]?
  private let value: [UInt8]

  init(_ test: JSONFieldTest) { (self.test, self.name, self.value) = (test, test.requiredName, test.requiredBytes) }

  func matches(_ document: UnsafeRawBufferPointer) -> Bool { self.mayMatch(document) && self.test.matches(document) }

  private func mayMatch(_ document: UnsafeRawBufferPointer) -> Bool {
    var backslash: UInt8 = UInt8(ascii: "\\")
    // An escape can spell the name or the value.
    guard let name, let base = document.baseAddress, apus_find(base, document.count, &backslash, 1) < 0 else { return true }
    var position: Int = 0
    while case let distance = apus_find(base + position, document.count - position, name, name.count), distance >= 0 {
      position += distance + name.count
      var start: Int = position
      while start < document.count, document[start] <= 0x20 || document[start] == UInt8(ascii: ":") { start += 1 }
      if start == document.count || document[start] == UInt8(ascii: "[") { return true }
      if document[start] == UInt8(ascii: "\"") { start += 1 }
      if UnsafeRawBufferPointer(rebasing: document[start...]).starts(with: self.value) { return true }
    }
    return false
  }
}
