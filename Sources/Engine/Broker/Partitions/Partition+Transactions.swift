import Base
import Environment
import LogCore
import Model
import NIOCore
import Records
import Replication
import Storage
import Synchronization

/// The end of a transaction, as its coordinator has it written to each partition.
struct TransactionMarker: Hashable, Sendable {
  var producerID: ProducerID
  var producerEpoch: ProducerEpoch
  var isCommit: Bool
  var coordinatorEpoch: Int32
  /// 2 where every transaction has an epoch of its own (KIP-890): then a marker that comes late is told from one that is due.
  var transactionVersion: Int8

  func batch(timestamp: Timestamp) -> ByteBuffer {
    let marker = EndTransactionMarker(isCommit: self.isCommit, coordinatorEpoch: self.coordinatorEpoch)
    // One small record without compression always fits.
    return try! marker.batch(
      producerID: self.producerID, producerEpoch: self.producerEpoch, timestamp: timestamp, using: RecordWorkspace())
  }
}

/// A producer whose transaction a coordinator writes for.
struct TransactionalWriter: Sendable {
  var producerID: ProducerID
  var epoch: ProducerEpoch
  var proof: TransactionProof
}

// Transactions in one partition: which are open, who may open one, and what ends them.
extension Partition {
  /// Tells the leader where the first transaction begins that is not decided, if that is news to it.
  func noteTransactions(_ state: inout State, _ effects: inout Effects) {
    guard state.role == .leader else { return }
    let first: Offset?
    // A snapshot that cannot be read now is asked for again by the next reader.
    do throws(StorageError) { first = try state.log.firstUnstableOffset(highWatermark: state.highWatermark) } catch { return }
    if first == state.replica.leader.firstUnstableOffset { return }
    let (now, lease) = (self.environment.now(), self.surroundings.lease.current)
    state.replica.handle(.firstUnstableOffsetChanged(first), now: now, lease: lease, into: &effects.leader)
  }

  /// Up to where a reader of committed records may read.
  static func lastStableOffset(_ state: inout State) throws(StorageError) -> Offset {
    let highWatermark = state.highWatermark
    return try state.log.firstUnstableOffset(highWatermark: highWatermark).map { min($0, highWatermark) } ?? highWatermark
  }

  // MARK: - Beginning

  /// What has to be asked of the producer's coordinator before a batch of its transaction is appended; nil: nothing, since the transaction
  /// is open here, or the append itself says what is wrong.
  func verification(of producer: ProducerID, _ epoch: ProducerEpoch) -> TransactionVerification? {
    self.state.withLock { state in
      guard state.replica.isActiveLeader, let producers = try? state.log.producerTable(),
        producers[producer]?.hasOpenTransaction(in: epoch) != true
      else { return nil }
      let number = state.verifications.begin(producer, now: self.environment.now())
      return TransactionVerification(leaderEpoch: state.replica.leader.epoch, number: number)
    }
  }

  /// Why a batch of a transaction is not let in.
  func refusal(of header: BatchHeader, _ proof: TransactionProof, _ state: inout State) throws(StorageError) -> ApiError? {
    guard let code = try self.refusal(ofTransactionOf: header.producerID, header.producerEpoch, proof, &state) else { return nil }
    return ApiError(code, code == .invalidTxnState ? "The batch belongs to a transaction that does not include this partition." : nil)
  }

  private func refusal(
    ofTransactionOf producer: ProducerID, _ epoch: ProducerEpoch, _ proof: TransactionProof, _ state: inout State
  ) throws(StorageError) -> ErrorCode? {
    if try state.log.producerTable()[producer]?.hasOpenTransaction(in: epoch) == true { return nil }
    switch proof {
    case .waived: return nil
    case .none: return .invalidTxnState
    // Something came between the look and the append: a marker, or another leader who may have written one. That is not the client's
    // fault. It sends again, and then the coordinator is asked.
    case .unasked: return self.environment.makes(.trustsTransactions) ? nil : .notLeaderOrFollower
    case .verified(let verification):
      if verification.leaderEpoch != state.replica.leader.epoch { return .notLeaderOrFollower }
      if !state.verifications.stands(verification.number, for: producer), !self.environment.makes(.trustsTransactions) {
        return .notLeaderOrFollower
      }
      state.verifications.end(producer)
      return nil
    }
  }

  /// Why nothing may be written here in the producer's transaction.
  func refusal(of writer: TransactionalWriter) -> ErrorCode? {
    self.state.withLock { state in
      if state.attachment.isDetached { return .notLeaderOrFollower }
      do throws(StorageError) {
        if let producer = try state.log.producerTable()[writer.producerID], writer.epoch < producer.epoch { return .invalidProducerEpoch }
        return try self.refusal(ofTransactionOf: writer.producerID, writer.epoch, writer.proof, &state)
      } catch {
        return error.errorCode
      }
    }
  }

  // MARK: - Ending

  /// Appends the marker. Returns the offset behind it, up to which it has to be committed, and what is to be carried out as with `write`.
  func end(_ marker: TransactionMarker) -> (Result<WrittenEnd, ErrorCode.Refusal>, Effects) {
    self.write([marker.batch(timestamp: self.environment.wallClock())]) { state throws(StorageError) in
      // Where its higher epoch keeps late batches out, the question that stands is of the next transaction, which waits for this marker.
      if marker.transactionVersion < 2 { state.verifications.end(marker.producerID) }
      guard marker.transactionVersion >= 2, let producer = try state.log.producerTable()[marker.producerID],
        producer.transactionFirstOffset != nil, producer.epoch == marker.producerEpoch
      else { return nil }
      // The marker of the transaction before: this one's epoch will be a higher one.
      return .invalidProducerEpoch
    }
  }

  /// The producers that are known here, in the order of their ids.
  func producers() -> Result<[ProducerEntry], ErrorCode.Refusal> {
    self.state.withLock { state in
      // Followers respond too: `kafka-transactions.sh find-hanging` asks a broker about all its replicas.
      let isReadableFollower = state.role == .follower && !state.attachment.isDetached && !state.replica.isClosing
      if !isReadableFollower, let resignation = state.replica.leader.resignation { return .failure(.init(code: resignation)) }
      do throws(StorageError) { return .success(try state.log.producerTable().sortedEntries) } catch {
        return .failure(.init(code: error.errorCode))
      }
    }
  }
}
