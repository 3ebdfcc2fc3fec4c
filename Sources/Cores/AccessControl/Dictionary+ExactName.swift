extension Dictionary where Key == ExactName {
  /// Changes the value in place. A setter would copy all members of a group at every heartbeat.
  @inlinable
  public subscript(name: String) -> Value? {
    get { self[ExactName(name)] }
    _modify { yield &self[ExactName(name)] }
  }

  /// The keys, ordered by their bytes.
  public var sortedNames: [String] { self.keys.sorted().map { $0.text } }
}
