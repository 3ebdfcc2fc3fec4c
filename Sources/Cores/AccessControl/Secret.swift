/// A password, key or token. Printing, interpolating or dumping it shows `[hidden]`.
public struct Secret: Sendable, Hashable, CustomStringConvertible, CustomDebugStringConvertible, CustomReflectable {
  public let revealedBytes: [UInt8]

  public init(_ text: String) { self.revealedBytes = Array(text.utf8) }
  public init(bytes: [UInt8]) { self.revealedBytes = bytes }

  public var revealedText: String { String(decoding: self.revealedBytes, as: UTF8.self) }
  public var isEmpty: Bool { self.revealedBytes.isEmpty }

  public var description: String { "[hidden]" }
  public var debugDescription: String { self.description }
  public var customMirror: Mirror { Mirror(self, children: []) }
}
