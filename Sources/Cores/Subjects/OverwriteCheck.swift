import JSON

/// Keeps a backup of `_schemas` from replacing the versions that were registered since the loss. Both number their versions from 1.
public struct OverwriteCheck: Sendable {
  private let state: RegistryState
  /// The backup has these versions too, so its later records may change them.
  private var shared: Set<VersionKey> = []

  public init(_ state: RegistryState) { self.state = state }

  /// Takes the backup's records in order.
  public mutating func reasonToReject(key: [UInt8], value: [UInt8]?) -> String? {
    guard let json = JSONValue(objectIn: key), case .schema(let name)? = try? RecordKey(json), let version = self.state[name],
      !self.shared.contains(name)
    else { return nil }
    guard value.flatMap({ JSONValue(objectIn: $0) })?["id"]?.asInt == version.id else {
      return "it would replace \(name), and records with its schema ID \(version.id) could no longer be decoded. "
        + "Give it an unused version in its key, or first delete that version with `apus schema delete --permanent`"
    }
    self.shared.insert(name)
    return nil
  }
}
