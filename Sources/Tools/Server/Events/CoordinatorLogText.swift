import Base
import Groups
import Logging
import Model
import Transactions

/// Log lines for the group and transaction coordinators.
///
/// Names go in the fields `group`, `member` and `transactionalId`, where the debug bundle finds and replaces them.
enum CoordinatorLogText {
  typealias Line = (message: Logger.Message, fields: Logger.Metadata)

  static func line(_ event: GroupEvent) -> Line {
    switch event {
    case .rebalanceBegan(let group, let generation, let reason):
      return ("group rebalance started", ["group": "\(group)", "generation": "\(generation)", "reason": "\(reason)"])
    case .generationBegan(let group, let generation, let members):
      return ("group generation started", ["group": "\(group)", "generation": "\(generation)", "members": "\(members)"])
    case .stabilized(let group, let generation, let members):
      return ("group stabilized", ["group": "\(group)", "generation": "\(generation)", "members": "\(members)"])
    case .memberExpired(let group, let member):
      return ("group member timed out and was removed", ["group": "\(group)", "member": "\(member)"])
    case .offsetsExpired(let groups, let offsets):
      return ("committed offsets expired (offsets.retention.minutes)", ["groups": "\(groups)", "offsets": "\(offsets)"])
    case .changedProtocol(let group, let name, let members):
      return ("group protocol changed", ["group": "\(group)", "protocol": "\(name)", "members": "\(members)"])
    }
  }

  static func line(_ event: TransactionEvent) -> Line {
    switch event {
    case .timedOut(let id, let producer, let epoch, let duration):
      return (
        "aborting transaction: transaction.timeout.ms exceeded",
        ["transactionalId": "\(id)", "producerId": "\(producer)", "epoch": "\(epoch)", "ms": "\(duration.wholeMilliseconds)"]
      )
    case .fenced(let id, let producer, let epoch):
      return (
        "aborting transaction: producer fenced by a newer instance",
        ["transactionalId": "\(id)", "producerId": "\(producer)", "epoch": "\(epoch)"]
      )
    case .expired(let count):
      return ("transactional IDs expired (transactional.id.expiration.ms)", ["count": "\(count)"])
    }
  }
}
