import ArgumentParser
import ConfigCore
import JSON
import Mirroring

/// `apus config-reference`: the configuration keys as JSON, from which `Docs/generate` writes `Docs/configuration.md`.
struct ConfigReferenceCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "config-reference", abstract: "Print every configuration key as JSON.", shouldDisplay: false)

  @Flag(help: "Print the rules for application state instead.") var state: Bool = false

  func run() {
    if self.state { return print(JSONValue.object([("state", .array(ApplicationState.allCases.map(Self.stateEntry)))]).text) }
    let broker = ConfigRegistry.brokerConfigs + ConfigRegistry.brokerPatterns
    let topic = ConfigRegistry.topicConfigs.map { definition in
      Self.entry(definition, synonyms: ConfigRegistry.synonyms(ofTopicConfig: definition.name).map(\.name))
    }
    let reference = JSONValue.object([
      ("broker", .array(broker.map { Self.entry($0, synonyms: []) })),
      ("topic", .array(topic)),
      ("group", .array(ConfigRegistry.groupConfigs.map { Self.groupEntry($0) })),
    ])
    print(reference.text)
  }

  private static func stateEntry(_ kind: ApplicationState) -> JSONValue {
    let rules: ApplicationState.Rules = kind.rules
    let cells: [(String, String)] = [
      ("name", kind.rawValue), ("backup", rules.backup), ("restore", rules.restore), ("mirroring", rules.mirroring),
      ("promotion", rules.promotion), ("reversal", rules.reversal), ("resync", rules.resync),
    ]
    return .object(cells.map { ($0, .string($1)) })
  }

  private static func groupEntry(_ definition: ConfigDefinition) -> JSONValue {
    Self.entry(definition, synonyms: definition.status == .used ? ["group.\(definition.name)"] : [])
  }

  /// - Parameter synonyms: the broker keys that supply the default, in order of precedence.
  private static func entry(_ definition: ConfigDefinition, synonyms: [String]) -> JSONValue {
    let (status, reason) = Self.describe(definition.status)
    let defaultValue: JSONValue = definition.defaultValue.map { .string($0) } ?? .null
    return .object([
      ("name", .string(definition.name)),
      ("type", .string(definition.type.name.lowercased())),
      ("default", defaultValue),
      ("validValues", .string(Self.validValues(definition.validator))),
      ("dynamic", .bool(definition.isDynamic)),
      ("apusOnly", .bool(definition.kafka == .lacks)),
      ("status", .string(status)),
      ("reason", .string(reason)),
      ("synonyms", .array(synonyms.map { .string($0) })),
      ("description", .string(definition.documentation)),
    ])
  }

  private static func describe(_ status: ConfigDefinition.Status) -> (status: String, reason: String) {
    switch status {
    case .used: ("used", "")
    case .accepted(let reason): ("ignored", reason)
    case .unsupported(let reason): ("unsupported", reason)
    }
  }

  private static func validValues(_ validator: ConfigValidator) -> String {
    switch validator {
    case .any: ""
    case .range(let bounds): "\(bounds.lowerBound) to \(bounds.upperBound)"
    case .atLeast(let minimum): "at least \(minimum)"
    case .fraction(let minimum, let maximum): "\(minimum) to \(maximum)"
    case .oneOf(let values): values.joined(separator: ", ")
    case .elements(let values): "any of \(values.joined(separator: ", "))"
    case .throttledReplicas: "partition:broker pairs, or *"
    }
  }
}
