/// An error that collects the path of its field while it is thrown, so that success costs nothing.
/// It is a class to keep the stack frames of recursive functions small.
final class AvroFailure: Error {
  let reason: String
  /// Such as `.lines[2].price`.
  private let steps: String

  static var tooDeep: AvroFailure { AvroFailure("more than \(SchemaLimits.nestingMax) levels of nesting") }
  static var tooLarge: AvroFailure { AvroFailure("the result has more than \(SchemaLimits.decodedBytesMax) bytes") }

  init(_ reason: String, steps: String = "") { (self.reason, self.steps) = (reason, steps) }

  /// Shortens untrusted text for a message.
  static func excerpt(_ text: String) -> String {
    text.utf8.count <= 200 ? text : String(decoding: text.utf8.prefix(200), as: UTF8.self) + "..."
  }

  var path: String { String(decoding: self.steps.utf8.drop { $0 == UInt8(ascii: ".") }, as: UTF8.self) }
  var text: String { self.steps.isEmpty ? self.reason : "field \(self.path): \(self.reason)" }
  var byteCount: Int { self.steps.utf8.count + self.reason.utf8.count }

  func within(field: String) -> AvroFailure { self.prefixed("." + Self.excerpt(field)) }
  func within(item: String) -> AvroFailure { self.prefixed("[\(item)]") }

  private func prefixed(_ step: String) -> AvroFailure { AvroFailure(self.reason, steps: step + self.steps) }
}
