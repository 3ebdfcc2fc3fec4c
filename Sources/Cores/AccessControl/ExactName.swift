/// A name that is compared by its bytes, as Kafka compares names. `String` treats different Unicode spellings as equal.
public struct ExactName: Sendable, Hashable, Comparable, CustomStringConvertible {
  public let text: String

  public init(_ text: String) { self.text = text }

  public var description: String { self.text }

  public static func == (left: ExactName, right: ExactName) -> Bool { left.text.utf8.elementsEqual(right.text.utf8) }
  public static func < (left: ExactName, right: ExactName) -> Bool { left.text.utf8.lexicographicallyPrecedes(right.text.utf8) }

  /// `String` gives all spellings of a name one hash, so a client could choose any number of names that collide.
  public func hash(into hasher: inout Hasher) {
    hasher.combine(self.text)
    if self.text.utf8.contains(where: { $0 >= 0x80 }) { for byte in self.text.utf8 { hasher.combine(byte) } }
  }
}
