import Base
import KafkaClient
import Subjects

/// Checks the records that an operator writes to `_schemas` against those that it has.
package enum SchemaRestore {
  /// Of a producer that has checked its records. The broker checks those of others, batch by batch.
  package static let clientID: String = "apus-schema-restore"

  /// What the records would do to schemas that they do not know. Reads the whole topic.
  package static func conflicts(of records: [ProducerRecord], _ admin: KafkaAdmin) async throws(KafkaError) -> [String] {
    let state: RegistryState = try await admin.cluster.retrying("reading \(SchemaTopic.name)") { () throws(KafkaError) in
      try await Self.read(SchemaTopic(admin: admin))
    }
    return OverwriteCheck.conflicts(of: records.map { RegistryRecord(key: $0.key ?? [], value: $0.value) }, with: state)
  }

  private static func read(_ topic: SchemaTopic) async throws(KafkaError) -> RegistryState {
    let empty: RegistryMachine = RegistryMachine(md5: BuiltInRegistry.md5)
    var (log, next, notices): (RegistryLog, RegistryLog.Query?, [RegistryLog.Notice]) = (RegistryReplica(empty).log, .head, [])
    while let query = next {
      let reply: RegistryLog.Reply = try await topic.ask(query)
      do { next = try log.handle(reply, now: .origin, notices: &notices) } catch { throw BuiltInRegistry.error(error) }
    }
    return log.knownState ?? empty.state
  }
}
