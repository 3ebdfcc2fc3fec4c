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

  /// Versions of two subjects come and go. A producer then replays a backup, in batches, and goes on after a rejection.
  @Test(arguments: [nil, RegistryMutant.trustsReplayedDeletions]) func aReplayedBackupLosesNoSchema(_ mutant: RegistryMutant?) throws {
    var (random, lossCount) = (SeededGenerator(seed: 2), 0)
    let empty = RegistryReplica(RegistryMachine(mutant: mutant, md5: digest))
    func versions(_ replica: RegistryReplica) -> Set<String> {
      let state = replica.log.machine.state
      return Set(state.subjects { _ in true }.flatMap(state.versions(of:)).map { "\($0.key) \($0.id) \($0.isDeleted)" })
    }
    func replay(_ backup: [RegistryRecord], after log: [RegistryRecord]) throws -> RegistryReplica {
      var (replica, log, rest) = (empty, log, backup[...])
      try self.read(log, into: &replica)
      while !rest.isEmpty {
        let batch = Array(rest.prefix(Int.random(in: 1...3, using: &random)))
        rest = rest.dropFirst(batch.count)
        if replica.firstLoss(by: batch, from: 1, isRegistry: false) == nil { log += batch }
        try self.read(log, into: &replica)
      }
      return replica
    }
    for _ in 0..<40 {
      var (replica, log) = (empty, [RegistryRecord]())
      for number in 0..<12 {
        let path = "/subjects/s\(random.next() % 2)"
        let requests =
          Bool.random(using: &random)
          ? [request("POST \(path)/versions", body(avro(number)))] : [request("DELETE \(path)"), request("DELETE \(path)?permanent=true")]
        for each in requests {
          log += replica.log.machine.decide(each) { _ in true }.records
          try self.read(log, into: &replica)
        }
      }
      #expect(versions(try replay(log, after: [])) == versions(replica), "a restore into an empty topic")
      let backup = Array(log.prefix(Int.random(in: 0...log.count, using: &random)))
      if !versions(try replay(backup, after: log)).isSuperset(of: versions(replica)) { lossCount += 1 }
    }
    #expect((lossCount == 0) == (mutant == nil))
  }

  /// The topic is deleted, replaced by an old backup or truncated, and then the broker restarts.
  @Test(arguments: [nil, RegistryMutant.savesNoLostSchemas]) func whatABrokerHasReadCanBeRestored(_ mutant: RegistryMutant?) throws {
    var (random, lossCount) = (SeededGenerator(seed: 3), 0)
    let empty = RegistryReplica(RegistryMachine(mutant: mutant, md5: digest))
    func summary(_ state: RegistryState) -> [String] {
      state.subjects { _ in true }.flatMap(state.versions(of:)).map { "\($0.key) \($0.id) \($0.guid) \($0.isDeleted)" }
        + state.configs.map { "\($0.key) \($0.value.text)" }.sorted()
    }
    for round in 0..<30 {
      var (replica, log) = (empty, [RegistryRecord]())
      for number in 0..<8 {
        var requests = [request("POST /subjects/s\(number)/versions", body(avro(Int(random.next() % 5))))]
        if number == 7 { requests.append(request("DELETE /subjects/s1")) }
        if number == 7 { requests.append(request("PUT /config/s2", #"{"compatibility":"FULL"}"#)) }
        for each in requests {
          log += replica.log.machine.decide(each) { _ in true }.records
          try self.read(log, into: &replica)
        }
      }
      let (known, backup) = (replica.log.machine.state, Array(log.prefix(Int.random(in: 0..<log.count, using: &random))))
      let head = RegistryLog.Head(id: .random(using: &random), leader: 1, epoch: 0, end: Int64(backup.count))
      let reply: RegistryLog.Reply = [.exists(false), .start(head, 0), .batches(head, nil)][round % 3]
      var notices: [RegistryLog.Notice] = []
      for _ in 0..<2 { _ = try? replica.log.handle(reply, now: .origin, notices: &notices) }
      replica = empty
      try self.read(backup, into: &replica)
      var state = replica.log.machine.state
      for case .lostRecords(let saved, _) in notices {
        let copy = try #require(SchemaCopy(lines: saved.lines, md5: digest))
        #expect(notices.count == 1 && copy.missingParts(in: state).isEmpty == (summary(state) == summary(known)))
        let records = try copy.lines.split(separator: 10).map { line in
          let json = try #require(JSONValue(objectIn: Array(line)))
          return RegistryRecord(key: Array((json["key"]?.asString ?? "").utf8), value: json["payload"]?.asString.map { Array($0.utf8) })
        }
        #expect(OverwriteCheck.conflicts(of: records, with: state) == [])
        for record in records { state.replay(key: record.key, value: record.value) }
        #expect(copy.missingParts(in: state) == [])
      }
      if summary(state) != summary(known) { lossCount += 1 }
    }
    #expect((lossCount == 0) == (mutant == nil))
  }

  @Test func aBackupOfAnotherClusterIsFollowedByAGap() throws {
    var (replica, log) = (RegistryReplica(RegistryMachine(md5: digest)), [RegistryRecord]())
    let empty = replica.log.machine.state
    for number in 0..<3 {
      log += replica.log.machine.decide(request("POST /subjects/s\(number)/versions", body(avro(number)))) { _ in true }.records
      try self.read(log, into: &replica)
    }
    let full = replica.log.machine.state
    #expect(IDGap.record(after: log, in: full, noted: nil, name: "a") == nil)
    #expect(IDGap.record(after: log, in: empty, noted: UsedIDs(topicID: .zero, id: 3), name: "a") == nil)
    let ends = try [("a", nil), ("b", UsedIDs(topicID: .zero, id: 2))].map { (name: String, noted: UsedIDs?) in
      var state = full
      let gap = try #require(IDGap.record(after: log, in: empty, noted: noted, name: name))
      state.replay(key: gap.key, value: gap.value)
      return state.highestID
    }
    #expect(ends[0] != ends[1] && ends.allSatisfy { $0 >= 100_003 })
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
