import Base
import Crypto
import KafkaClient
import Subjects

/// Checks the records that an operator writes to `_schemas` against those that it has.
package struct SchemaRestore: Sendable {
  private var check: OverwriteCheck

  /// Reads the whole topic.
  package init(_ admin: KafkaAdmin) async throws(KafkaError) {
    let state: RegistryState = try await admin.cluster.retrying("reading \(SchemaTopic.name)") { () throws(KafkaError) in
      try await Self.read(SchemaTopic(admin: admin))
    }
    self.check = OverwriteCheck(state)
  }

  package mutating func reasonToReject(key: [UInt8]?, value: [UInt8]?) -> String? {
    self.check.reasonToReject(key: key ?? [], value: value)
  }

  private static func read(_ topic: SchemaTopic) async throws(KafkaError) -> RegistryState {
    let empty: RegistryMachine = RegistryMachine(md5: { Array(Insecure.MD5.hash(data: $0)) })
    var (log, next, notices): (RegistryLog, RegistryLog.Query?, [RegistryLog.Notice]) = (RegistryReplica(empty).log, .head, [])
    while let query = next {
      let reply: RegistryLog.Reply = try await topic.ask(query)
      do { next = try log.handle(reply, now: .origin, notices: &notices) } catch { throw BuiltInRegistry.error(error) }
    }
    return log.knownState ?? empty.state
  }
}
