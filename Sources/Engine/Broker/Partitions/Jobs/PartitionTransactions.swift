import Base
import Environment
import LogCore
import Model
import NIOCore
import Records
import Replication
import Storage
import Synchronization
import Transactions

/// The end of a transaction, as its coordinator has it written to each partition.
struct TransactionMarker: Hashable, Sendable {
  var producerID: ProducerID
  var producerEpoch: ProducerEpoch
  var isCommit: Bool
  var coordinatorEpoch: Int32
  /// 2 where every transaction has an epoch of its own (KIP-890): then a marker that comes late is told from one that is due.
  var transactionVersion: Int8
  /// Nil from Kafka, earlier releases and operators, and with transaction version 2.
  var attempt: MarkerAttempt?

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

/// The transactions in one partition: which are open, which batch may open one, and which marker may end one (KIP-890).
struct PartitionTransactions: Sendable {
  /// Stored in `Partition.State`, under the partition lock. Each leader epoch starts with a new one.
  struct State: Sendable {
    fileprivate var verifications: TransactionVerifications = TransactionVerifications()
    fileprivate var markers: MarkerOrder = MarkerOrder()
    /// The open transactions of version 2 that this leader has added the partition to, with their epochs.
    fileprivate var added: [ProducerID: ProducerEpoch] = [:]
  }

  private let partition: Partition

  init(_ partition: Partition) { self.partition = partition }

  // MARK: - Beginning

  /// What has to be asked of the producer's coordinator before a batch of its transaction is appended; nil: nothing, since the transaction
  /// is open here, or the append itself says what is wrong.
  ///
  /// - Parameter adds: the batch is of transaction version 2. A producer can switch to that without a new epoch, so the open transaction
  ///   may be its previous one, whose marker is on its way.
  func verification(of producer: ProducerID, _ epoch: ProducerEpoch, adds: Bool) -> TransactionVerification? {
    self.partition.state.withLock { state in
      guard state.replica.isActiveLeader, let producers = try? state.log.producerTable() else { return nil }
      if producers[producer]?.hasOpenTransaction(in: epoch) == true, !adds || state.transactions.added[producer] == epoch { return nil }
      let number = state.transactions.verifications.begin(producer, now: self.partition.environment.now())
      let coordinator: Int32 = max(producers[producer]?.coordinatorEpoch ?? -1, state.transactions.markers.coordinatorEpoch(of: producer))
      return TransactionVerification(leaderEpoch: state.replica.leader.epoch, number: number, coordinatorEpoch: coordinator, adds: adds)
    }
  }

  /// Why a batch of a transaction is not let in.
  func refusal(of header: BatchHeader, _ proof: TransactionProof, _ state: inout Partition.State) throws(StorageError) -> ApiError? {
    guard let code = try self.refusal(ofTransactionOf: header.producerID, header.producerEpoch, proof, &state) else { return nil }
    return ApiError(code, code == .invalidTxnState ? "The batch belongs to a transaction that does not include this partition." : nil)
  }

  private func refusal(
    ofTransactionOf producer: ProducerID, _ epoch: ProducerEpoch, _ proof: TransactionProof, _ state: inout Partition.State
  ) throws(StorageError) -> ErrorCode? {
    if case .verified(let verification) = proof, verification.adds, verification.leaderEpoch == state.replica.leader.epoch,
      state.transactions.verifications.stands(verification.number, for: producer)
    {
      state.transactions.added[producer] = epoch
    }
    let mayBeNext: Bool = proof == .unasked(adds: true) && state.transactions.added[producer] != epoch
    if !mayBeNext, try state.log.producerTable()[producer]?.hasOpenTransaction(in: epoch) == true {
      if case .verified = proof { state.transactions.verifications.end(producer) }
      return nil
    }
    switch proof {
    case .waived: return nil
    case .none: return .invalidTxnState
    // Something came between the look and the append: a marker, or another leader who may have written one. That is not the client's
    // fault. It sends again, and then the coordinator is asked.
    case .unasked: return self.partition.environment.makes(.trustsTransactions) ? nil : .notLeaderOrFollower
    case .verified(let verification):
      if verification.leaderEpoch != state.replica.leader.epoch { return .notLeaderOrFollower }
      if !state.transactions.verifications.stands(verification.number, for: producer),
        !self.partition.environment.makes(.trustsTransactions)
      {
        return .notLeaderOrFollower
      }
      state.transactions.verifications.end(producer)
      return nil
    }
  }

  /// Why nothing may be written here in the producer's transaction.
  func refusal(of writer: TransactionalWriter) -> ErrorCode? {
    self.partition.state.withLock { state in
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

  /// Runs under the lock, just before the marker is appended. Returns an error if it must not be.
  static func admit(_ marker: TransactionMarker, to topicID: KafkaUUID, _ state: inout Partition.State) throws(StorageError) -> ErrorCode? {
    if let attempt = marker.attempt, !state.transactions.markers.admits(attempt, for: topicID, in: state.replica.leader.epoch) {
      return .notLeaderOrFollower
    }
    let isCurrent: Bool = state.transactions.markers.admits(coordinatorEpoch: marker.coordinatorEpoch, of: marker.producerID)
    // Only another broker's marker can be late. An operator's or a mirror's names the epoch that the log has.
    if !isCurrent, marker.attempt != nil { return .transactionCoordinatorFenced }
    state.transactions.added[marker.producerID] = nil
    // From version 2 on, the marker's higher epoch keeps late batches out, and a pending verification is for the next transaction.
    if marker.transactionVersion < 2 { state.transactions.verifications.end(marker.producerID) }
    guard marker.transactionVersion >= 2, let producer = try state.log.producerTable()[marker.producerID],
      producer.transactionFirstOffset != nil, producer.epoch == marker.producerEpoch
    else { return nil }
    // It ends the previous transaction: the marker of the open one will have a higher epoch.
    return .invalidProducerEpoch
  }

  // MARK: - Describing

  /// The producers that are known here, in the order of their ids.
  func producers() -> Result<[ProducerEntry], ErrorCode.Refusal> {
    self.partition.state.withLock { state in
      // Followers respond too: `kafka-transactions.sh find-hanging` asks a broker about all its replicas.
      let isReadableFollower = state.role == .follower && !state.attachment.isDetached && !state.replica.isClosing
      if !isReadableFollower, let resignation = state.replica.leader.resignation { return .failure(.init(code: resignation)) }
      do throws(StorageError) { return .success(try state.log.producerTable().sortedEntries) } catch {
        return .failure(.init(code: error.errorCode))
      }
    }
  }
}
