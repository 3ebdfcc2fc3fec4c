import Console
import JSON
import KafkaClient
import SchemaRegistry

/// One `ConsoleAction`, or its preview.
struct ConsoleChange {
  /// What a preview shows. An action that was carried out returns an empty one.
  struct Effect {
    var sentences: [String] = []
    /// It loses records, offsets or access.
    var isDestructive: Bool = false
    /// Lines for a fixed-width font.
    var details: [String] = []
    /// Members to add to the action's body, so that it does exactly what the preview showed.
    var pinned: [(String, JSONValue)] = []

    var json: JSONValue {
      if self.sentences.isEmpty { return .object([]) }
      return .object([
        ("effects", .array(self.sentences.map(JSONValue.string))), ("destructive", .bool(self.isDestructive)),
        ("details", .array(self.details.map(JSONValue.string))), ("pinned", .object(self.pinned)),
      ])
    }

    mutating func pin(_ offsets: [TopicPartition: Int64]) {
      let list: [JSONValue] = offsets.sorted { $0.key < $1.key }.map {
        .object([("topic", .string($0.topic)), ("partition", .integer(Int64($0.partition))), ("offset", .string(String($1)))])
      }
      self.pinned.append(("offsets", .array(list)))
    }
  }

  let arguments: ConsoleArguments
  let isPreview: Bool
  let admin: KafkaAdmin
  let configuration: ClientConfiguration
  let registry: RegistryClient?

  func run(_ action: ConsoleAction) async throws -> Effect {
    switch action {
    case .configureTopic: try await TopicChange(self).configure()
    case .addPartitions: try await TopicChange(self).addPartitions()
    case .emptyTopic: try await TopicChange(self).empty()
    case .deleteTopic: try await TopicChange(self).delete()
    case .resetOffsets: try await GroupChange(self).resetOffsets()
    case .deleteOffsets: try await GroupChange(self).deleteOffsets()
    case .deleteGroup: try await GroupChange(self).delete()
    case .createUser, .changePassword: try await AccessChange(self).setPassword(isNew: action == .createUser)
    case .deleteUser: try await AccessChange(self).deleteUser()
    case .createAcl: try await AccessChange(self).createAcl()
    case .deleteAcl: try await AccessChange(self).deleteAcl()
    case .setQuotas: try await AccessChange(self).setQuotas()
    case .subscribe: try await self.subscribe()
    case .unsubscribe: try await self.unsubscribe()
    case .registerSchema: try await SchemaChange(self).register()
    case .resendRecord: try await RecordChange(self).resend()
    }
  }

  /// From `Effect.pin`.
  func pinnedOffsets() throws -> [TopicPartition: Int64]? {
    try self.arguments.optionalList("offsets")?.reduce(into: [:]) { offsets, entry in
      let number: Int32 = Int32(try entry.number("partition", in: 0...Int64(Int32.max)))
      offsets[TopicPartition(topic: try entry.text("topic"), partition: number)] = try entry.number("offset")
    }
  }

  /// Ends an action that each partition can reject by itself.
  static func conclude(_ errors: [KafkaError], of count: Int) throws -> Effect {
    guard let first = errors.first else { return Effect() }
    if errors.count == count { throw first }
    throw ConsoleRefusal(409, "\(errors.count) of \(count) partitions were not changed: \(first)")
  }

  private func subscribe() async throws -> Effect {
    func list(_ name: String) throws -> [String] { try self.arguments.optionalText(name)?.split(separator: ",").map(String.init) ?? [] }
    let name: String = try self.arguments.text("name")
    let interval: Duration? = try self.arguments.optionalNumber("intervalMs", in: 100...3_600_000).map { .milliseconds($0) }
    try await ClientSubscriptions.set(
      name, metrics: list("metrics"), interval: interval ?? ClientSubscriptions.defaultInterval, match: list("match"),
      validateOnly: self.isPreview, self.admin)
    guard self.isPreview else { return Effect() }
    let existing: [String] = try await MonitoringAdmin(self.admin).subscriptions()
    let verb: String = existing.contains(name) ? "Replaces" : "Creates"
    return Effect(sentences: [
      "\(verb) the subscription \(name).", ClientSubscriptions.advice(isFirst: existing.isEmpty),
    ])
  }

  private func unsubscribe() async throws -> Effect {
    try await ClientSubscriptions.delete(self.arguments.text("name"), validateOnly: self.isPreview, self.admin)
    return Effect(sentences: self.isPreview ? ["Clients stop pushing the metrics that only this subscription asks for."] : [])
  }
}
