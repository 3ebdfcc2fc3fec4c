import ArgumentParser

enum NameCheck {
  /// An empty name is usually an unset shell variable. The protocol cannot carry a longer one.
  static func validate(_ names: [String]) throws {
    if names.contains(where: { $0.isEmpty || $0.utf8.count > Int16.max }) { throw ValidationError("A name must have 1 to 32767 bytes.") }
  }
}
