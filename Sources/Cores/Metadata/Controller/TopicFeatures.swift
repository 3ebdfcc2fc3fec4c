import ConfigCore
import Model

/// Levels of the feature `apus.schemas.version`. The first topic that validates schema IDs sets level 1, which keeps out the releases that
/// would accept any record.
enum SchemasVersion {
  static let feature: String = "apus.schemas.version"
  static let supported: BrokerRegistration.FeatureRange = BrokerRegistration.FeatureRange(name: feature, versions: 0...1)
}

/// The feature levels for topic configs that an earlier release would ignore.
enum TopicFeatures {
  static func records(for configs: ConfigValues, on state: ControllerMachine) throws(ApiError) -> [MetadataChange] {
    let arrival: String = Keys.topic.retentionFromArrival.name
    let records: [MetadataChange] =
      try configs[arrival] == nil ? [] : state.upgrade(MirrorVersion.feature, to: 2, for: "Topics with \(arrival)")
    let keys: [String] = [Keys.topic.keySchemaValidation.name, Keys.topic.valueSchemaValidation.name]
    guard let key = keys.first(where: { trimmed(configs[$0] ?? "").lowercased() == "true" }) else { return records }
    return try records + state.upgrade(SchemasVersion.feature, to: 1, for: "Topics with \(key)")
  }
}
