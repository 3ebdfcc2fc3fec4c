import Base
import Environment
import Groups
import Model
import NIOCore
import Wire

typealias GroupReply = @Sendable (GroupAnswer) -> Void
/// The coordinator of the groups of one partition of `__consumer_offsets`.
typealias GroupCoordinator = Coordinator<GroupMachine<GroupReply>>

extension GroupMachine: CoordinatorMachine {
  mutating func replay(key: ByteBuffer, value: ByteBuffer?, writtenAt time: Timestamp, producer: ProducerID?) throws(WireError) {
    if let record = try GroupRecord(key: key, value: value) { self.replay(record, writtenAt: time, producer: producer) }
  }
}

extension Coordinator where Machine == GroupMachine<GroupReply> {
  /// - Parameter topics: nil: the broker is gone.
  static func trade(
    _ settings: GroupSettings, loadByteCount: Int, mutant: String?, topics: @escaping @Sendable () -> (any GroupTopics)?,
    changeShareState: @escaping @Sendable (ShareStateChange, ErrorCode) -> Void
  ) -> Trade {
    Trade(
      make: { seed, now in
        #if APUS_MUTANTS
          var machine = GroupMachine<GroupReply>(settings: settings, seed: seed, now: now)
          machine.mutant = mutant.flatMap { GroupMutant(rawValue: $0) }
          return machine
        #else
          return GroupMachine(settings: settings, seed: seed, now: now)
        #endif
      },
      prepare: { machine in if let topics = topics() { machine.topicsChanged(topics) } },
      interpret: { effect in
        switch effect {
        case .write(let record):
          let (key, value) = record.stored
          return .write(key: key, value: value)
        case .answer(let reply, let answer): return .conclude { error in reply(error == .none ? answer : answer.refused(error)) }
        case .changeShareState(let change): return .conclude { error in changeShareState(change, error) }
        case .tell(let event): return .tell(.group(event))
        }
      },
      loadByteCount: loadByteCount)
  }

  /// - Parameter writer: the producer of a transaction that the request is a part of.
  func handle(_ request: GroupRequest, as writer: TransactionalWriter? = nil, _ reply: @escaping GroupReply) {
    let error = self.step(mayWrite: request.mayWrite, as: writer) { machine, now, time, effects in
      machine.handle(request, reply, now: now, time: time, into: &effects)
    }
    if let error { reply(request.refusal(error)) }
  }

  func topicsChanged(_ topics: any GroupTopics) { self.tell { $0.topicsChanged(topics) } }

  /// What groups have committed of these topics goes with them, as soon as that can be written.
  func topicsDeleted(_ names: [String]) {
    self.postponeOnLane { machine, now, time, effects in machine.topicsDeleted(names, now: now, time: time, into: &effects) }
  }
}
