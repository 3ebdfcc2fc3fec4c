import Environment
import Metadata
import Model
import NIOCore
import Peers
import Storage
import Wire

/// One damaged segment on its way to be whole again: what is missing of it is fetched from the partition's other in-sync replicas, as a
/// consumer would.
struct DamageRepair: Sendable {
  enum Outcome: Sendable {
    /// The replica that had what was missing; nil if nothing was.
    case repaired(from: NodeID?)
    /// The log was cut or shortened meanwhile, or cannot be repaired yet.
    case postponed
    case failed(reason: String)
  }
  private static var stepByteCount: Int64 { 4 << 20 }
  private static var fetchByteCount: Int32 { 4 << 20 }
  private static var timeout: Duration { .seconds(10) }

  let partition: Partition
  let repair: SegmentRepair
  let scrubber: LogScrubber
  /// Replicas that were not asked in vain, the next first.
  var sources: [NodeID]
  /// What each of the others said.
  var refusals: [String] = []
  var source: NodeID?
  let done: @Sendable (Outcome) -> Void

  /// On the lane of scrubbing, as all of this.
  func step() {
    if self.scrubber.isStopped { return self.abandon(.postponed) }
    do throws(StorageError) {
      switch try self.repair.step(byteCount: Self.stepByteCount) {
      case .working: self.scrubber.submit { self.step() }
      case .lacks(let offsets): self.fetch(from: offsets.lowerBound)
      case .replace(let replacement): self.scrubber.put(replacement, in: self.partition) { self.end($0) }
      case .abandoned: self.abandon(.postponed)
      }
    } catch {
      self.abandon(.failed(reason: "\(error)"))
    }
  }

  private func end(_ result: Result<Bool, StorageError>) {
    switch result {
    case .success(let isInPlace): self.done(isInPlace ? .repaired(from: self.source) : .postponed)
    case .failure(let error): self.done(.failed(reason: "\(error)"))
    }
  }

  private func abandon(_ outcome: Outcome) {
    // What this leaves behind the next start removes.
    do throws(DiskError) { try self.repair.abandon() } catch {}
    self.done(outcome)
  }

  private func fetch(from offset: Offset) {
    guard let source = self.sources.first else {
      return self.abandon(.failed(reason: self.refusals.isEmpty ? "there is no other replica" : self.refusals.joined(separator: "; ")))
    }
    guard let peer = self.scrubber.peer(to: source) else {
      return self.goOn(without: "no known endpoint for broker \(source)")
    }
    let asked = FetchRequest.FetchPartition(
      partition: self.partition.topicPartition.partition.rawValue, fetchOffset: offset.rawValue, partitionMaxBytes: Self.fetchByteCount)
    let request = FetchRequest(
      maxWaitMs: 0, minBytes: 0, maxBytes: Self.fetchByteCount, topics: [.init(topicId: self.partition.topicID, partitions: [asked])])
    peer.call(request, timeout: Self.timeout) { result in
      self.scrubber.submit { self.take(result, from: source, at: offset) }
    }
  }

  private func take(_ result: Result<FetchResponse, PeerError>, from source: NodeID, at offset: Offset) {
    switch result {
    case .failure(let error): self.goOn(without: "fetch from broker \(source) failed: \(error)")
    case .success(let response):
      if response.responses.isEmpty, response.throttleTimeMs > 0 { return self.fetch(from: offset) }
      guard response.errorCode == .none, let data = response.responses.first?.partitions.first, data.errorCode == .none,
        case .bytes(let records)? = data.records, records.readableBytes > 0
      else {
        let code = response.errorCode == .none ? response.responses.first?.partitions.first?.errorCode ?? .none : response.errorCode
        return self.goOn(without: "broker \(source) does not have the records (\(code))")
      }
      do throws(StorageError) {
        var next = self
        next.source = source
        let missing = try self.repair.supply(records)
        // One that gives nothing of what is asked for would be asked for ever.
        if missing == offset { return self.goOn(without: "broker \(source) does not have the records") }
        if let missing { next.fetch(from: missing) } else { next.step() }
      } catch {
        self.goOn(without: "the records from broker \(source) do not match this log: \(error)")
      }
    }
  }

  private func goOn(without refusal: String) {
    var next = self
    next.sources.removeFirst()
    next.refusals.append(refusal)
    // What is missing may be more than what was asked for.
    next.step()
  }
}
