/// A subject's name, compared by its bytes. An empty `name` stands for the whole context.
struct Subject: Hashable, Comparable, CustomStringConvertible {
  static let bytesMax: Int = 1_024
  /// Holds the settings of `/config` and `/mode`.
  static let defaultContext: Subject = Subject("")
  /// Holds the settings that all contexts inherit.
  static let allContexts: Subject = Subject(":.__GLOBAL:")
  static let retiredPrefix: String = "__retired-id-"

  /// With its leading dot, or empty for the default context. Each context has its own IDs.
  let context: [UInt8]
  let name: [UInt8]

  /// Reads `:.context:name`, or a plain name in the given context.
  init(_ text: String, in context: [UInt8] = []) {
    let bytes: [UInt8] = Array(text.utf8)
    guard bytes.starts(with: ":.".utf8) else {
      (self.context, self.name) = (context, bytes)
      return
    }
    let end: Int = bytes[1...].firstIndex(of: UInt8(ascii: ":")) ?? bytes.count
    (self.context, self.name) = (end == 2 ? [] : Array(bytes[1..<end]), Array(bytes.dropFirst(end + 1)))
  }

  init(contextName: String) { self = Subject(":." + contextName.trimmingPrefix(":").trimmingPrefix(".")).parent }

  var parent: Subject { Subject("", in: self.context) }
  var contextName: String { self.context.isEmpty ? "." : String(decoding: self.context, as: UTF8.self) }

  var description: String {
    let name: String = String(decoding: self.name, as: UTF8.self)
    return self.context.isEmpty && !self.name.starts(with: ":.".utf8) ? name : ":\(self.contextName):\(name)"
  }

  /// Whether `other` is this subject, or lies in this context.
  func covers(_ other: Subject) -> Bool { self == other || self == Self.allContexts || self.name.isEmpty && self.context == other.context }

  /// Checks a name before it is written.
  func validate(allowsContext: Bool) throws(RegistryError) {
    let text: String = self.description
    guard text.utf8.count <= Self.bytesMax, !text.unicodeScalars.contains(where: { $0.value < 0x20 || (0x7F...0x9F).contains($0.value) })
    else { throw RegistryError(.invalidSubject, "A subject has at most \(Self.bytesMax) bytes and no control characters.") }
    guard allowsContext || !self.name.isEmpty && self.parent != Self.allContexts, !self.name.starts(with: Self.retiredPrefix.utf8),
      !["*", "__GLOBAL", "__EMPTY"].contains(String(decoding: self.name, as: UTF8.self))
    else { throw RegistryError(.invalidSubject, "The subject name '\(text)' is reserved.") }
  }

  static func < (a: Subject, b: Subject) -> Bool {
    a.context == b.context ? a.name.lexicographicallyPrecedes(b.name) : a.context.lexicographicallyPrecedes(b.context)
  }
}

/// Names one version of a subject.
struct VersionKey: Hashable, Comparable, CustomStringConvertible {
  /// The number that stands for the last live version.
  static let latest: Int = -1

  let subject: Subject
  let number: Int

  var description: String { "version \(self.number) of subject '\(self.subject)'" }

  static func < (a: VersionKey, b: VersionKey) -> Bool { a.subject == b.subject ? a.number < b.number : a.subject < b.subject }
}

/// Names one schema.
struct SchemaID: Hashable {
  let context: [UInt8]
  let number: Int
}
