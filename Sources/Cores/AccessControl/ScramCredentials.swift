import HashTreeCollections

/// One user's credential for one mechanism.
public struct ScramUser: Sendable, Hashable {
  public var name: String
  public var mechanism: ScramMechanism
  public var credential: ScramCredential

  public init(name: String, mechanism: ScramMechanism, credential: ScramCredential) {
    (self.name, self.mechanism, self.credential) = (name, mechanism, credential)
  }
}

/// The cluster's SCRAM credentials. Copies share their storage.
public struct ScramCredentials: Sendable, Hashable {
  private struct Key: Hashable {
    let name: ExactName
    let mechanism: ScramMechanism
  }

  /// No user has this name. Its credential holds the random key from which all nodes derive the same made-up salt for an unknown user.
  public static let decoyName: String = ""

  private var credentials: TreeDictionary<Key, ScramCredential> = [:]

  public init() {}

  public var isEmpty: Bool { self.credentials.isEmpty }

  public subscript(name: String, mechanism: ScramMechanism) -> ScramCredential? {
    get { self.credentials[Key(name: ExactName(name), mechanism: mechanism)] }
    set { self.credentials[Key(name: ExactName(name), mechanism: mechanism)] = newValue }
  }

  /// Ordered, and without the decoy.
  public var userNames: [String] { Set(self.credentials.keys.map { $0.name }).sorted().map { $0.text }.filter { $0 != Self.decoyName } }

  /// Ordered by name, then mechanism. Includes the decoys.
  public var all: [ScramUser] {
    self.credentials.map { ScramUser(name: $0.key.name.text, mechanism: $0.key.mechanism, credential: $0.value) }
      .sorted { (ExactName($0.name), $0.mechanism.rawValue) < (ExactName($1.name), $1.mechanism.rawValue) }
  }
}
