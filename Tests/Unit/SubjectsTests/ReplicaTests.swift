import Base
import JSON
import Model
import Testing

@testable import Subjects

struct ReplicaTests {
  /// A record's offset is its index. Compaction has removed those that are nil.
  private func read(_ records: [RegistryRecord?], topic: KafkaUUID = .zero, into replica: inout RegistryReplica) throws {
    let head = RegistryLog.Head(id: topic, leader: 1, epoch: 0, end: Int64(records.count))
    var batch = RegistryLog.Batch(baseOffset: 0, nextOffset: head.end, epoch: 0)
    for case (let offset, let record?) in records.enumerated() { batch.records.append((Int64(offset), record)) }
    var (reply, notices) = (RegistryLog.Reply.start(head, 0), [RegistryLog.Notice]())
    while try replica.log.handle(reply, now: .origin, notices: &notices) != nil { reply = .batches(head, [batch]) }
  }

  @Test func redpandasLosersStayOutUnlessTheOffsetsHaveChanged() throws {
    func record(_ subject: String, sequence: Int) -> RegistryRecord {
      let key = #"{"keytype":"SCHEMA","subject":"\#(subject)","version":1,"magic":1,"seq":\#(sequence),"node":0}"#
      return RegistryRecord(key: Array(key.utf8), value: Array(body(avro(sequence), #","id":\#(sequence + 1)"#).utf8))
    }
    let (a, b) = (record("a", sequence: 0), record("b", sequence: 2))
    for (log, count) in [([nil, a, b], 1), ([a, b], 2), ([nil, a, nil, b], 2)] {
      var replica = RegistryReplica(RegistryMachine(md5: digest))
      try self.read(log, into: &replica)
      #expect(replica.log.versionCount == count && replica.log.machine.state.latest(of: Subject("b")) != nil)
    }
  }

  /// The topic is replaced by an old backup or loses its last records, and the broker restarts.
  @Test(arguments: [nil, RegistryMutant.forgetsLostIDs]) func noIDIsUsedTwice(_ mutant: RegistryMutant?) throws {
    var random = SeededGenerator(seed: 1)
    let empty = RegistryReplica(RegistryMachine(mutant: mutant, md5: digest))
    var (replica, cluster, log, topic, ids) = (empty, RegistryReplica.Cluster(), [RegistryRecord](), KafkaUUID.zero, Set<Int?>())
    for number in 0..<300 {
      if random.next() % 5 == 0 {
        (replica, log) = (empty, Array(log.prefix(Int.random(in: min(1, log.count)...log.count, using: &random))))
        if Bool.random(using: &random) { topic = .random(using: &random) }
      }
      try self.read(log, topic: topic, into: &replica)
      cluster.usedIDs = replica.renewal(of: cluster.usedIDs) ?? cluster.usedIDs
      let write = replica.nextWrite(
        for: request("POST /subjects/\(number)/versions", body(avro(number))), in: cluster, hasReadFailed: false
      ) { _ in true }
      guard case .append(let decision, _, _) = write else { continue }
      replica.endWrite()
      log += decision.records
      ids.insert(JSONValue(objectIn: decision.body)?["id"]?.asInt)
      try self.read(log, topic: topic, into: &replica)
      cluster.usedIDs = replica.renewal(of: cluster.usedIDs).flatMap { UsedIDs($0.description) } ?? cluster.usedIDs
    }
    #expect((ids.count == 300) == (mutant == nil))
  }
}
