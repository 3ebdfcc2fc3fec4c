import Election
import Model

/// What the store of a lease holds, changed by compare-and-set: Kubernetes' `coordination.k8s.io/v1 Lease`, without its clock readings,
/// which only people look at.
public struct LeaseRecord: Hashable, BytesRepresentable {
  /// Counts every change, renewals too (`resourceVersion`).
  public var version: Int64
  public var holder: NodeID?
  /// Counts holders (`leaseTransitions`): the fencing token.
  public var token: Int64
  public init(version: Int64 = 0, holder: NodeID? = nil, token: Int64 = 0) {
    (self.version, self.holder, self.token) = (version, holder, token)
  }

  /// Takes the lease for `holder`, or renews it, if nobody has changed it since `version`.
  public mutating func take(for holder: NodeID, ifVersion version: Int64) -> Bool {
    guard version == self.version else { return false }
    if self.holder != holder { self.token += 1 }
    self.holder = holder
    self.version += 1
    return true
  }

  /// Does what a candidate asks for. Nil if it asks for nothing.
  public mutating func answer(_ message: LeaseMessage, from peer: NodeID) -> LeaseMessage? {
    switch message {
    case .get(let request): return .record(request: request, self, isTaken: false)
    case .take(let request, let version):
      let isTaken = self.take(for: peer, ifVersion: version)
      return .record(request: request, self, isTaken: isTaken)
    case .record: return nil
    }
  }
}

/// What candidates and the store say to each other.
public enum LeaseMessage: ElectionMessage {
  case get(request: Int64)
  case take(request: Int64, version: Int64)
  /// The answer to both. `isTaken`: the sender holds the lease by its request.
  case record(request: Int64, LeaseRecord, isTaken: Bool)

  public var name: String {
    switch self {
    case .get: "get"
    case .take: "take"
    case .record(_, let record, let isTaken): isTaken ? "taken" : record.holder.map { "held by \($0)" } ?? "free"
    }
  }

  public func write(to bytes: inout MessageBytes) {
    switch self {
    case .get(let request):
      bytes.write(0 as UInt8)
      bytes.write(request)
    case .take(let request, let version):
      bytes.write(1 as UInt8)
      bytes.write(request)
      bytes.write(version)
    case .record(let request, let record, let isTaken):
      bytes.write(2 as UInt8)
      bytes.write(request)
      record.write(to: &bytes)
      bytes.write(isTaken)
    }
  }

  public init(from bytes: inout MessageBytes) throws(MessageError) {
    let kind = try bytes.readByte()
    let request = try bytes.readInteger(as: Int64.self)
    switch kind {
    case 0: self = .get(request: request)
    case 1: self = .take(request: request, version: try bytes.readInteger())
    case 2: self = .record(request: request, try LeaseRecord(from: &bytes), isTaken: try bytes.readBool())
    default: throw .unknownCase(kind)
    }
  }
}

extension LeaseRecord {
  public func write(to bytes: inout MessageBytes) {
    bytes.write(self.version)
    bytes.write((self.holder ?? .none).rawValue)
    bytes.write(self.token)
  }

  public init(from bytes: inout MessageBytes) throws(MessageError) {
    self.version = try bytes.readInteger()
    let holder = NodeID(rawValue: try bytes.readInteger())
    self.holder = holder == .none ? nil : holder
    self.token = try bytes.readInteger()
  }
}

extension LeaseMessage {
  public var isResponse: Bool { if case .record = self { true } else { false } }
}
