import Base
import JSON
import Model
import Testing

@testable import Subjects

struct ReplicaTests {
  /// A record's offset is its index. Compaction has removed those that are nil.
  private func read(_ records: [RegistryRecord?], topic: KafkaUUID = .zero, epoch: Int32 = 0, into replica: inout RegistryReplica) throws {
    let head = RegistryLog.Head(id: topic, leader: 1, epoch: epoch, end: Int64(records.count))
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

  /// The topic is replaced by an old backup or loses its last records, and the broker restarts. Storing a note often fails.
  @Test(arguments: [(nil, false), (nil, true), (.forgetsLostIDs, false), (.revealsUnnotedIDs, false)] as [(RegistryMutant?, Bool)])
  func noIDIsUsedTwice(_ mutant: RegistryMutant?, rejectsNote: Bool) throws {
    var random = SeededGenerator(seed: 1)
    let empty = RegistryReplica(RegistryMachine(mutant: mutant, md5: digest))
    var (replica, cluster, log, topic, ids) = (empty, RegistryReplica.Cluster(), [RegistryRecord](), KafkaUUID.zero, [Int?]())
    var epoch: Int32 = 0
    cluster.rejectsNote = rejectsNote
    for number in 0..<300 {
      if random.next() % 5 == 0 {
        (replica, log) = (empty, Array(log.prefix(Int.random(in: min(1, log.count)...log.count, using: &random))))
        if Bool.random(using: &random) { topic = .random(using: &random) }
        epoch += 1
      }
      try self.read(log, topic: topic, epoch: epoch, into: &replica)
      if !rejectsNote, Bool.random(using: &random) { cluster.usedIDs = replica.renewal(of: cluster.usedIDs) ?? cluster.usedIDs }
      let write = replica.nextWrite(
        for: request("POST /subjects/\(number)/versions", body(avro(number))), in: cluster, hasReadFailed: false
      ) { _ in true }
      guard case .append(let decision, _, _) = write else { continue }
      replica.endWrite()
      log += decision.records
      if Bool.random(using: &random) { try self.read(log, topic: topic, epoch: epoch, into: &replica) }
      if let note = replica.note(before: decision, in: cluster) {
        if random.next() % 4 == 0 { continue }
        cluster.usedIDs = UsedIDs(note.description)
      }
      ids.append(JSONValue(objectIn: decision.body)?["id"]?.asInt)
    }
    #expect(ids.count > 200 && (Set(ids).count == ids.count) == (mutant == nil))
  }
}
