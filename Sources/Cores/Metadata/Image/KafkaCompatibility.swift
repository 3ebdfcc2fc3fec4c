import AccessControl
import Model

/// The metadata that Kafka does not accept. An adopted cluster never writes it, and `apus migrate export` replaces it.
public enum KafkaCompatibility {
  /// The topic configs and dynamic broker configs that Kafka does not have.
  private static let apusOnlyPrefixes: [String] = [
    "flush.policy", "leader.balance.", "records.validation", "segment.compression", "segment.zstd.", "slow.broker.",
    "cordoned.log.dirs",  // Kafka 4.3 has it, and earlier versions do not.
  ]
  /// These follow a listener's prefix.
  private static let apusOnlySuffixes: [String] = ["ssl.ca.location", "ssl.certificate.location", "ssl.key.location"]
  private static let segmentBytesMin: Int64 = 1 << 20

  static func isApusFeature(_ name: String) -> Bool { name.hasPrefix("apus.") }

  /// The record that Kafka gets instead, and a sentence for the operator. Nil if Kafka accepts `change`.
  ///
  /// The result depends on the record alone, so that nodes agree wherever their snapshots and logs end.
  public static func replacement(for change: MetadataChange) -> (change: MetadataChange, note: String)? {
    if case .featureLevel(let name, _) = change, Self.isApusFeature(name) { return (.noOp, "removed the feature \(name)") }
    if case .security(.scramCredential(ScramCredentials.decoyName, _, _)) = change {
      return (.noOp, "removed the SCRAM credential that hides unknown users")
    }
    guard case .config(let resource, let name, let value) = change else { return nil }
    var owner: String { "\(resource.kind.displayName) \(resource.name.isEmpty ? "<default>" : resource.name.debugDescription)" }
    if Self.isApusOnly(resource.kind, name) { return (.noOp, "removed \(name) from \(owner)") }
    guard let nearest = Self.nearestValue(name, value) else { return nil }
    return (.config(resource, name: name, value: nearest), "changed \(name) of \(owner) to \(nearest)")
  }

  fileprivate static func isApusOnly(_ kind: ConfigResource.Kind, _ name: String) -> Bool {
    guard kind == .topic || kind == .broker else { return false }
    return Self.apusOnlyPrefixes.contains { name.hasPrefix($0) } || Self.apusOnlySuffixes.contains { name.hasSuffix($0) }
  }

  /// The nearest value in Kafka's range; nil if `value` is in that range.
  static func nearestValue(_ name: String, _ value: String?) -> String? {
    guard let value, let number = Int64(trimmed(value)) else { return nil }
    if name == "segment.bytes" || name == "log.segment.bytes", number < Self.segmentBytesMin { return String(Self.segmentBytesMin) }
    return name == "compression.gzip.level" && number == 0 ? "1" : nil
  }
}

extension MetadataImage {
  /// Rejects a config that Kafka does not accept, while the cluster is adopted. A nil value deletes the config, which is always allowed.
  public func checkKafkaReads(_ kind: ConfigResource.Kind, name: String, value: String?) throws(ApiError) {
    guard self.isAdopted, value != nil else { return }
    let advice = "This cluster stays compatible with Kafka until `apus migrate finalize`."
    if KafkaCompatibility.isApusOnly(kind, name) { throw ApiError(.invalidConfig, "Kafka does not have the config \(name). \(advice)") }
    if let nearest = KafkaCompatibility.nearestValue(name, value) {
      throw ApiError(.invalidConfig, "\(name) is outside Kafka's range; the nearest valid value is \(nearest). \(advice)")
    }
  }
}
