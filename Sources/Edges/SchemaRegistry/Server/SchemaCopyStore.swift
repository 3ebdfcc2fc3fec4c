import Subjects

/// Keeps a registry's `SchemaCopy` values beyond a restart. Both calls may block.
package protocol SchemaCopyStore: Sendable {
  func save(_ copy: SchemaCopy, as name: String)
  /// Removes the copies that `present` has made unnecessary, and returns a warning for each other one.
  ///
  /// - Parameter present: nil if the topic's contents are not known.
  func review(against present: RegistryState?) -> [String]
}
