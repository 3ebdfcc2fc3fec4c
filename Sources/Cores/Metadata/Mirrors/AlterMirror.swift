import AccessControl
import Base
import ConfigCore
import Model

/// Creates, changes or deletes a mirror.
public struct AlterMirror: RetriableRequest {
  public enum Operation: Sendable { case create, alter, delete }

  public typealias Response = Void

  private static var linkCountMax: Int { 32 }
  private static var credentialBytesMax: Int { 512 << 10 }

  private let operation: Operation
  private let name: String
  /// A nil value restores the default.
  public var changes: [(name: String, value: String?)] = []
  /// Nil keeps them.
  public var credentials: [MirrorLink.Credential]?
  /// Of a new mirror.
  public var sourceClusterID: String = ""

  public init(_ operation: Operation, name: String) { (self.operation, self.name) = (operation, name) }

  public func appliedItems(in response: Void) -> [RequestReceipt.Item] { [RequestReceipt.Item(name: self.name)] }

  /// The mirror after the change. A new one has no ID yet.
  public func result(in image: MetadataImage) throws(ApiError) -> MirrorLink {
    var link: MirrorLink = self.operation == .create ? try self.newLink(in: image) : try image.mirrors.link(named: self.name)
    let source: String? = link.configs[MirrorSettings.Key.source.rawValue]
    for change in self.changes { link.configs[change.name] = change.value }
    _ = try MirrorSettings(link.configs)
    if self.changes.contains(where: { $0.name == MirrorSettings.Key.topics.rawValue }) { link.deletedTopics = [] }
    // The stored password would go to whoever listens at the new address.
    if link.configs[MirrorSettings.Key.source.rawValue] != source, self.credentials == nil, !link.credentials.isEmpty {
      throw ApiError(.invalidRequest, "A new source address needs the credentials again: add --source-config.")
    }
    link.credentials = self.credentials ?? link.credentials
    if link.credentials.reduce(0, { $0 + $1.name.utf8.count + $1.value.revealedBytes.count }) > Self.credentialBytesMax {
      throw ApiError(.invalidConfig, "The credentials and key stores exceed \(Self.credentialBytesMax >> 10) KiB.")
    }
    return link
  }

  private func newLink(in image: MetadataImage) throws(ApiError) -> MirrorLink {
    if let problem = TopicName.problem(with: self.name) { throw ApiError(.invalidRequest, "The mirror's name is invalid: \(problem).") }
    if image.isAdopted { throw ApiError(.invalidRequest, "Kafka would accept writes to the copies, so run `apus migrate finalize` first.") }
    if (try? image.mirrors.link(named: self.name)) != nil { throw ApiError(.duplicateResource, "Mirror '\(self.name)' already exists.") }
    if image.mirrors.links.count >= Self.linkCountMax { throw ApiError(.policyViolation, "The limit is \(Self.linkCountMax) mirrors.") }
    return MirrorLink(id: .zero, name: self.name, sourceClusterID: self.sourceClusterID, configs: [:], credentials: [])
  }

  public func decide(on state: ControllerMachine, nextOffset: Offset, applied: [RequestReceipt.Item]) throws(ApiError) -> Decision<Void> {
    guard applied.isEmpty else { return Decision([], ()) }
    var link: MirrorLink = try self.result(in: state.image)
    let level: Int16 = ConfigOverrides.entries(in: link.configs).isEmpty ? 1 : 2
    switch self.operation {
    case .create:
      var generator: SeededGenerator = state.generator(at: nextOffset)
      link.id = KafkaUUID.random(using: &generator)
      return Decision(try state.upgrade(MirrorVersion.feature, to: level, for: "Mirrors") + [.mirror(.link(link))], ())
    case .alter:
      return Decision(try state.upgrade(MirrorVersion.feature, to: level, for: "Mirrors with --config") + [.mirror(.link(link))], ())
    case .delete:
      let count: Int = state.image.mirrors.topics(of: link.id).count { $0.state != .promoted }
      if count == 0 { return Decision([.mirror(.removeLink(link.id))], ()) }
      throw ApiError(
        .policyViolation, "Mirror '\(self.name)' has \(count) read-only topic(s). Promote them, or pause the mirror and delete them.")
    }
  }
}
