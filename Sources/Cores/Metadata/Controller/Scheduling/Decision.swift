import Base
import Model

/// Records to append, and the answer once they are committed. Without records the answer holds as soon as everything decided before
/// is committed.
///
/// A decision about many partitions holds only the records of its first slice. `takeSlice` plans the others.
public struct Decision<Response: Sendable>: Sendable {
  /// As Kafka bounds a batch of its metadata log.
  public static var batchCountMax: Int { BoundedRecords.countMax }

  public var records: [MetadataChange]
  public var response: Response
  /// Each prefix of the records is a state the cluster may be left in, so that they need not be one batch.
  public var isDivisible: Bool
  /// That many of the last records are one batch in any case. They are the sweep's, if there is one.
  private var atomicTail: Int
  /// What follows `records` and is not planned yet.
  private var sweep: PartitionSweep?
  /// The brokers that are fenced together.
  var fencedBrokers: [NodeID] = []
  /// The second slice waits until the first is committed. Otherwise every node would work on both before it publishes the first.
  var commitsFirstSliceAlone: Bool = false

  init(_ records: [MetadataChange], _ response: Response, isDivisible: Bool = false, atomicTail: Int = 0) {
    (self.records, self.response, self.isDivisible, self.atomicTail) = (records, response, isDivisible, atomicTail)
    let atomic = isDivisible ? atomicTail : records.count
    invariant(atomic <= Self.batchCountMax, "\(atomic) records in one batch")
  }

  /// Plans the first slice of `sweep`. `atomicTail` counts its closing records.
  init(_ sweep: PartitionSweep, _ response: Response, atomicTail: Int = 0, on state: ControllerMachine) {
    self.init([], response, isDivisible: true, atomicTail: atomicTail)
    self.sweep = sweep
    self.planSlice(on: state)
  }

  /// An atomic change, the sweep's closing records, that some partitions may have to be prepared for.
  init(preparedBy sweep: PartitionSweep, _ response: Response, on state: ControllerMachine) {
    self.init(sweep, response, atomicTail: sweep.closing.count, on: state)
    self.isDivisible = !self.isPlanned || self.records.count > self.atomicTail
  }

  /// Whether `records` are all that is left.
  public var isPlanned: Bool { self.sweep == nil }
  /// Whether nothing is left to plan or to write.
  public var isEmpty: Bool { self.isPlanned && self.records.isEmpty }

  func responding<Other>(_ response: Other) -> Decision<Other> {
    var other = Decision<Other>([], response)
    (other.records, other.isDivisible, other.atomicTail) = (self.records, self.isDivisible, self.atomicTail)
    (other.sweep, other.fencedBrokers, other.commitsFirstSliceAlone) = (self.sweep, self.fencedBrokers, self.commitsFirstSliceAlone)
    return other
  }

  /// Adds the receipt to the batch that completes the change. It does not count towards `batchCountMax`.
  mutating func append(_ receipt: RequestReceipt) { self.close(with: .receipt(receipt)) }

  /// Adds a record to the batch that completes the change.
  mutating func close(with record: MetadataChange) {
    if self.isPlanned { self.records.append(record) } else { self.sweep?.closing.append(record) }
    self.atomicTail = min(max(self.atomicTail, 1) + 1, (self.sweep?.closing ?? self.records).count)
  }

  /// Removes and returns the records of one step, which can be none.
  ///
  /// - Parameter state: has replayed the earlier slices, and nothing else since the decision.
  public mutating func takeSlice(on state: ControllerMachine) -> Decision<Void> {
    if self.records.isEmpty { self.planSlice(on: state) }
    let (limit, head) = (state.settings.sliceSize, self.records.count - self.atomicTail)
    var slice = Decision<Void>([], (), isDivisible: self.isDivisible)
    if self.isPlanned, self.isDivisible, head > 0, self.records.count > limit {
      slice.records = Array(self.records.prefix(min(head, limit)))
      self.records.removeFirst(slice.records.count)
    } else {
      swap(&slice.records, &self.records)
      if self.isPlanned { swap(&slice.atomicTail, &self.atomicTail) }
    }
    return slice
  }

  private mutating func planSlice(on state: ControllerMachine) {
    guard var sweep = self.sweep.take() else { return }
    self.records += sweep.planSlice(on: state)
    if sweep.isFinished || mutates(state.mutant, .stopsAfterFirstSlice) { self.records += sweep.closing } else { self.sweep = sweep }
  }

  /// The records by batch, to be appended in this order, each all or none.
  public var batches: [[MetadataChange]] {
    if !self.isDivisible || self.records.count <= Self.batchCountMax { return self.records.isEmpty ? [] : [self.records] }
    let head = self.records.count - self.atomicTail
    var batches = stride(from: 0, to: head, by: Self.batchCountMax).map {
      Array(self.records[$0..<min($0 + Self.batchCountMax, head)])
    }
    if self.atomicTail > 0 { batches.append(Array(self.records[head...])) }
    return batches
  }

  /// The last records of a divisible decision, where they have to be one batch.
  public var tail: ArraySlice<MetadataChange> { (self.sweep?.closing ?? self.records).suffix(self.isDivisible ? self.atomicTail : 0) }

  /// Two batches in place of the one with these `records`, for a log that does not take so many bytes at once; nil if it has to stay whole.
  public func divide(_ range: Range<Int>) -> [[MetadataChange]]? {
    let cut = min(range.lowerBound + range.count / 2, self.records.count - self.atomicTail)
    guard self.isDivisible, cut > range.lowerBound else { return nil }
    return [Array(self.records[range.lowerBound..<cut]), Array(self.records[cut..<range.upperBound])]
  }
}
