import AccessControl
import Model
import NIOCore
import Wire

/// The open share sessions of a member. Sends each acknowledgement in the session that acquired the record, and collects the results.
///
/// Acknowledgements do not ride on fetches, whose responses can wait for records. Belongs to the client's event loop.
final class ShareSessions: @unchecked Sendable {
  typealias Results = [TopicPartition: KafkaError?]

  /// A leader waits for the share coordinator itself, so attempts need no backoff.
  private static let attemptsMax: Int = 3
  private static let lost: KafkaError = KafkaError(.shareSessionNotFound, "the session with the leader ended before the acknowledgement")

  /// Runs after a response.
  var pump: () -> Void = {}
  /// The one that fetched last comes last.
  private(set) var all: [ShareSession] = []
  private let group: String
  private let member: String
  private var results: Results = [:]
  private var commits: [@Sendable (Results) -> Void] = []

  init(group: String, member: String) { (self.group, self.member) = (group, member) }

  func session(on connection: BrokerConnection) -> ShareSession {
    if let session = self.all.first(where: { $0.connection === connection }) { return session }
    self.all.append(ShareSession(on: connection, group: self.group, member: self.member))
    return self.all[self.all.count - 1]
  }

  func moveToEnd(_ session: ShareSession) {
    self.remove(session)
    self.all.append(session)
  }

  /// Forgets a session that has ended, or whose epoch is unknown.
  func drop(_ session: ShareSession) {
    self.remove(session)
    for each in session.unsent { self.record(Self.lost, for: each) }
    session.unsent = []
  }

  private func remove(_ session: ShareSession) { self.all = self.all.filter { $0 !== session } }

  func add(_ acknowledgements: [ShareAcknowledgement]) {
    for each in acknowledgements {
      guard let session = self.all.first(where: { $0.id == each.delivery.session }) else {
        self.record(Self.lost, for: each)
        continue
      }
      if each.type == .renew, session.connection.versions.commonVersion(of: ShareAcknowledgeRequest.self) == 1 {
        self.record(KafkaError(.unsupportedVersion, "the broker is too old to renew locks"), for: each)
      } else {
        session.unsent.append(each)
      }
    }
  }

  /// Calls `completion` from `send`, once no acknowledgement is outstanding.
  func commit(_ completion: @escaping @Sendable (Results) -> Void) { self.commits.append(completion) }

  /// - Parameter isClosing: also closes the sessions, and commits wait for that.
  func send(isClosing: Bool) {
    for session in self.all where session.activity == .idle {
      if !session.connection.isOpen || (isClosing && session.epoch == 0) {
        self.drop(session)
      } else if isClosing || !session.unsent.isEmpty {
        self.send(session.takeUnsent(), in: session)
      }
    }
    if self.commits.isEmpty || self.all.contains(where: { isClosing || $0.activity == .acknowledging || !$0.unsent.isEmpty }) { return }
    for completion in self.commits { completion(self.results) }
    (self.commits, self.results) = ([], [:])
  }

  private func send(_ sent: [ShareAcknowledgement], in session: ShareSession) {
    session.activity = .acknowledging
    session.connection.send(session.acknowledgeRequest(sent), isForLeader: true).whenComplete { result in
      session.activity = .idle
      do {
        try self.handle(result.get(), to: sent, in: session)
        if sent.isEmpty { self.drop(session) }
      } catch {
        let failure: KafkaError = KafkaError(wrapping: error)
        for each in sent { self.record(failure, for: each) }
        self.drop(session)
      }
      self.pump()
    }
  }

  private func handle(_ response: ShareAcknowledgeResponse, to sent: [ShareAcknowledgement], in session: ShareSession) throws {
    if response.errorCode != .none {
      throw KafkaError(response.errorCode, response.errorMessage, about: "group \(self.group)", needs: .read)
    }
    var retries: [ShareAcknowledgement] = []
    var (current, error): (TopicIDPartition?, KafkaError?) = (nil, nil)
    for var each in sent {
      if each.delivery.id != current { (current, error) = (each.delivery.id, Self.error(of: each.delivery, in: response)) }
      each.attempts += 1
      if Self.isCoordinatorFailure(error), each.attempts < Self.attemptsMax { retries.append(each) } else { self.record(error, for: each) }
    }
    session.unsent = retries + session.unsent
  }

  /// The leader could not store the acknowledgement, and the member may still hold the record.
  private static func isCoordinatorFailure(_ error: KafkaError?) -> Bool {
    switch error?.code {
    case .coordinatorNotAvailable, .coordinatorLoadInProgress, .notCoordinator, .requestTimedOut: true
    default: false
    }
  }

  private static func error(of delivery: ShareDelivery, in response: ShareAcknowledgeResponse) -> KafkaError? {
    for topic in response.responses where topic.topicId == delivery.id.topicID {
      for data in topic.partitions where data.partitionIndex == delivery.partition.partition {
        return data.errorCode == .none ? nil : KafkaError(data.errorCode, data.errorMessage, about: "\(delivery.partition)", needs: .read)
      }
    }
    return KafkaAdmin.missing("\(delivery.partition)")
  }

  /// A partition keeps its first error until the next commit.
  private func record(_ error: KafkaError?, for acknowledgement: ShareAcknowledgement) {
    if case .some(.some) = self.results[acknowledgement.delivery.partition] { return }
    if acknowledgement.type != nil { self.results.updateValue(error, forKey: acknowledgement.delivery.partition) }
  }
}
