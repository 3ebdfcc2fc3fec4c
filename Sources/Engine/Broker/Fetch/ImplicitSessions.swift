import Environment
import Synchronization
import Wire

/// The `ImplicitSession` of each connection that fetches many partitions without a session.
final class ImplicitSessions: Sendable {
  /// For fewer, reading them all costs little.
  static var partitionCountMin: Int { 16 }
  /// Of all sessions. A slot takes about 200 bytes, and each session reserves twice what it first needs.
  private static var slotCountMax: Int { 500_000 }

  private let sessions: PerLoop<[UInt64: ImplicitSession]>
  private let slotCount: Atomic<Int> = Atomic(0)

  init(loops: EventLoops) { self.sessions = PerLoop(loops) { [:] } }

  /// Nil if the request has to read all its partitions. A connection's requests come one after the other.
  func begin(_ request: FetchRequest, _ context: RequestContext, _ consumer: FetchingConsumer) -> ImplicitSession? {
    let (count, id): (Int, UInt64) = (request.topics.reduce(0) { $0 + $1.partitions.count }, context.client.connectionID)
    guard count >= Self.partitionCountMin, count <= 2 * ConnectionWaits.partitionsMax else { return nil }
    let access: RequestAccess? = FetchTargets.access(of: context)
    let known: ImplicitSession? = self.sessions.part(of: id).state.withLock { $0[id] }
    if known?.isInUse == true { return nil }
    let session: ImplicitSession = known ?? ImplicitSession(slotCountMax: 2 * count, consumer: consumer, access: access)
    if known == nil { self.sessions.part(of: id).state.withLock { $0[id] = session } }
    let fits: Bool = known != nil || self.slotCount.add(session.slotCountMax, ordering: .relaxed).newValue <= Self.slotCountMax
    if fits, session.begin(request, usesTopicIDs: context.version >= 13, consumer: consumer, access: access) { return session }
    self.end(connectionID: id)
    return nil
  }

  func end(connectionID: UInt64) {
    guard let session = self.sessions.part(of: connectionID).state.withLock({ $0.removeValue(forKey: connectionID) }) else { return }
    self.slotCount.subtract(session.slotCountMax, ordering: .relaxed)
    session.watch.end()
  }
}
