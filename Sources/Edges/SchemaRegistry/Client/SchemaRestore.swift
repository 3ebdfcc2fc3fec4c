import Base
import ConfigCore
import KafkaClient
import Subjects

/// Checks the records that an operator writes to `_schemas` against those that it has.
package enum SchemaRestore {
  /// Of a producer that has checked its records. The broker checks those of others, batch by batch.
  package static let clientID: String = "apus-schema-restore"

  package struct Verdict: Sendable {
    /// What the records would do to schemas that they do not know. Nil if the user may not read the topic.
    package let conflicts: [String]?
    /// A version of the topic that the records lack.
    package let unknownVersion: String?
    /// To be written after the records. See `IDGap`.
    package let gap: ProducerRecord?
  }

  /// Reads the whole topic.
  package static func check(_ records: [ProducerRecord], _ admin: KafkaAdmin) async throws(KafkaError) -> Verdict {
    var state: RegistryState?
    do throws(KafkaError) {
      state = try await admin.cluster.retrying("reading \(SchemaTopic.name)") { () throws(KafkaError) in
        try await Self.read(SchemaTopic(admin: admin))
      }
    } catch {
      guard error.code == .topicAuthorizationFailed else { throw error }
    }
    let backup: [RegistryRecord] = records.map { RegistryRecord(key: $0.key ?? [], value: $0.value) }
    // If the note cannot be read, IDs are skipped without need.
    let notes: [ConfigEntry]? =
      records.isEmpty ? nil : try? await admin.describeConfigs(.allBrokers, names: [Keys.cluster.usedSchemaIDs.name])
    let gap: RegistryRecord? = IDGap.record(
      after: backup, in: state ?? RegistryState(md5: BuiltInRegistry.md5), noted: notes?.first?.value.flatMap(UsedIDs.init),
      name: "restore-\(UInt64.random(in: .min ... .max))")
    return Verdict(
      conflicts: state.map { OverwriteCheck.conflicts(of: backup, with: $0) },
      unknownVersion: state.flatMap { OverwriteCheck.firstVersion(of: $0, unknownTo: backup) },
      gap: gap.map { ProducerRecord(topic: SchemaTopic.name, partition: 0, key: $0.key, value: $0.value) })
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
