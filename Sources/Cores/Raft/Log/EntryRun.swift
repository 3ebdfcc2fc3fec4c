import Model

/// Names bytes that the driver holds: entries that were proposed or fetched, a chunk of a snapshot. The machine hands the name back in
/// an effect of the same `handle`, or never; the driver may forget it then.
public struct PayloadID: Newtype {
  public var rawValue: UInt64
  public init(rawValue: UInt64) { self.rawValue = rawValue }
}

/// The term that begins at an index.
public struct TermStart: Hashable, Sendable {
  public var term: Term
  public var index: LogIndex
  public init(term: Term, index: LogIndex) { (self.term, self.index) = (term, index) }
}

/// Entries that came from a leader, as far as Raft needs to know them.
public struct EntryRun: Hashable, Sendable {
  public var start: LogIndex
  public var end: LogIndex
  /// The terms of the entries, the first at `start`.
  public var terms: [TermStart]
  public var controls: [PlacedControl]
  /// Of the terms whose first entry is in the run.
  public var stamps: [TermStamp] = []
  public var payload: PayloadID
  public init(start: LogIndex, end: LogIndex, terms: [TermStart], controls: [PlacedControl] = [], payload: PayloadID) {
    (self.start, self.end, self.terms, self.controls, self.payload) = (start, end, terms, controls, payload)
  }

  /// Whether the parts fit together: not empty, terms and controls in order and inside.
  var isWellFormed: Bool {
    guard self.start.rawValue >= 0, self.start < self.end, self.terms.first?.index == self.start else { return false }
    for (a, b) in zip(self.terms, self.terms.dropFirst()) where a.term >= b.term || a.index >= b.index { return false }
    for (a, b) in zip(self.controls, self.controls.dropFirst()) where a.index >= b.index { return false }
    guard let lastTerm = self.terms.last, lastTerm.index < self.end, self.terms[0].term > .zero else { return false }
    return self.controls.allSatisfy { self.start <= $0.index && $0.index < self.end }
  }
}

/// A snapshot that is whole and on this node's disk.
public struct SnapshotInfo: Hashable, Sendable {
  public var id: LogEnd
  public var byteCount: Int64
  public init(id: LogEnd, byteCount: Int64) { (self.id, self.byteCount) = (id, byteCount) }
}

/// What the control records of a snapshot say.
public struct SnapshotSummary: Hashable, Sendable {
  public var info: SnapshotInfo
  /// Nil in a snapshot taken under `kraft.version` 0: the voters are those of the configuration.
  public var voters: VoterSet?
  public var version: KRaftVersion
  public init(info: SnapshotInfo, voters: VoterSet?, version: KRaftVersion) {
    (self.info, self.voters, self.version) = (info, voters, version)
  }
}
