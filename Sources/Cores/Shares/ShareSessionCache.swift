import AccessControl
import Model
import OrderedCollections

/// The member that a share session belongs to.
public struct ShareSessionKey: Hashable, Sendable {
  public let group: ExactName
  public let member: ExactName

  public init(group: String, member: String) { (self.group, self.member) = (ExactName(group), ExactName(member)) }
}

/// The share sessions of a broker. Epoch 0 opens a session, -1 closes it, and the others count its requests.
/// A session also ends with the connection that last used it.
public struct ShareSessionCache: Sendable {
  /// What a ShareFetch request reads.
  public struct Fetch: Sendable {
    /// Each request starts at another one, so that none is starved.
    public var partitions: [TopicIDPartition]
    public var added: Set<TopicIDPartition>
  }

  private struct Session: Sendable {
    var epoch: Int32 = 0
    var fetchCount: Int = 0
    var connectionID: UInt64
    var partitions: OrderedSet<TopicIDPartition> = []
  }

  /// In all sessions together.
  private let partitionsMax: Int
  private let sessionsMax: Int
  private var sessions: [ShareSessionKey: Session] = [:]
  private var byConnection: [UInt64: [ShareSessionKey]] = [:]
  private var partitionCount: Int = 0

  public init(sessionsMax: Int, partitionsMax: Int = 500_000) { (self.sessionsMax, self.partitionsMax) = (sessionsMax, partitionsMax) }

  public var count: Int { self.sessions.count }

  public func contains(_ key: ShareSessionKey) -> Bool { self.sessions[key] != nil }

  /// For ShareFetch. After an error nothing has changed. With epoch -1, the caller closes the session after its acknowledgements.
  public mutating func fetch(
    _ key: ShareSessionKey, epoch: Int32, adding: [TopicIDPartition], forgetting: [TopicIDPartition], connectionID: UInt64
  ) throws(ApiError) -> Fetch {
    var session: Session = epoch == 0 ? Session(connectionID: connectionID) : try self.session(key, epoch: epoch)
    if epoch == -1 { return Fetch(partitions: [], added: []) }
    if !self.contains(key), self.count >= self.sessionsMax {
      throw ApiError(.shareSessionLimitReached, "The broker has \(self.count) share sessions (group.share.max.share.sessions).")
    }
    let added: [TopicIDPartition] = adding.filter { !session.partitions.contains($0) }
    session.partitions.append(contentsOf: added)
    if epoch != 0, !forgetting.isEmpty { session.partitions.subtract(forgetting) }
    let total: Int = self.partitionCount + session.partitions.count - (self.sessions[key]?.partitions.count ?? 0)
    if total > self.partitionsMax {
      throw ApiError(.shareSessionLimitReached, "The broker's share sessions would have more than \(self.partitionsMax) partitions.")
    }
    self.partitionCount = total
    let first: Int = session.fetchCount % max(1, session.partitions.count)
    session.fetchCount += 1
    self.store(session, key, connectionID)
    return Fetch(partitions: Array(session.partitions[first...]) + session.partitions[..<first], added: Set(added))
  }

  /// For ShareAcknowledge.
  public mutating func acknowledge(_ key: ShareSessionKey, epoch: Int32, connectionID: UInt64) throws(ApiError) {
    if epoch == 0 { throw ApiError(.invalidShareSessionEpoch, "Only ShareFetch can open a share session.") }
    self.store(try self.session(key, epoch: epoch), key, connectionID)
  }

  public mutating func close(_ key: ShareSessionKey) {
    self.detach(key)
    self.partitionCount -= self.sessions.removeValue(forKey: key)?.partitions.count ?? 0
  }

  public func keys(ofConnection id: UInt64) -> [ShareSessionKey] { self.byConnection[id] ?? [] }

  private func session(_ key: ShareSessionKey, epoch: Int32) throws(ApiError) -> Session {
    guard let session = self.sessions[key] else { throw ApiError(.shareSessionNotFound, "The member has no share session on this broker.") }
    guard epoch == session.epoch || epoch == -1 else {
      throw ApiError(.invalidShareSessionEpoch, "The share session expects epoch \(session.epoch), not \(epoch).")
    }
    return session
  }

  private mutating func store(_ session: Session, _ key: ShareSessionKey, _ connectionID: UInt64) {
    if self.sessions[key]?.connectionID != connectionID {
      self.detach(key)
      self.byConnection[connectionID, default: []].append(key)
    }
    var next: Session = session
    (next.epoch, next.connectionID) = (session.epoch == .max ? 1 : session.epoch + 1, connectionID)
    self.sessions[key] = next
  }

  private mutating func detach(_ key: ShareSessionKey) {
    guard let id = self.sessions[key]?.connectionID else { return }
    self.byConnection[id]?.removeAll { $0 == key }
    if self.byConnection[id]?.isEmpty == true { self.byConnection[id] = nil }
  }
}
