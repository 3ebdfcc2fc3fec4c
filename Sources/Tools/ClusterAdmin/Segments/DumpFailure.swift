import CommandSupport

/// Why a file could not be read to its end.
package struct DumpFailure: Error {
  package enum Kind: String {
    /// Its bytes are not what they must be.
    case corrupt
    /// The system does not let it be read.
    case unreadable
    /// Its name is none of a broker's files, so that nothing can be said of its bytes.
    case unknown
  }

  package var kind: Kind
  package var position: Int64?
  package var reason: String
  /// The file ends in the middle of something, as it does while it is written.
  package var isTorn = false

  package init(_ reason: String, at position: Int64? = nil, kind: Kind = .corrupt) {
    (self.reason, self.position, self.kind) = (reason, position, kind)
  }
  package init(_ failure: SystemFailure) { self.init("the file cannot be read: \(failure)", kind: .unreadable) }
}
