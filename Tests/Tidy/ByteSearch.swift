import Foundation

extension String {
  /// A search of the bytes. Rules use it to skip lines, because `Regex` and `ranges(of:)` are many times slower.
  func hasBytes(_ text: String) -> Bool { self.withCString { strstr($0, text) != nil } }
}
