import Base
import Environment
import LogCore
import Model
import NIOCore
import Synchronization
import Tiering

/// Uploads consecutive segments. It reads and compresses one part after the other, while the earlier parts are on their way.
final class SegmentUpload: Sendable {
  /// Passed from each part to the next.
  private struct Progress: Sendable {
    var planned: ArraySlice<RemoteSegment>
    var producers: ProducerTable
    let startedAt: Instant
    var encoder: SegmentEncoder?
    var byteCount: Int = 0
  }

  private struct State: Sendable {
    var finished: [RemoteSegment] = []
    var producers: ProducerTable?
    /// Parts that wait, are being built or are on their way.
    var openCount: Int = 0
    var fault: TieringFault?
  }

  private let replica: any TieredReplica
  private let directory: String
  private let level: Int?
  private let services: RemoteServices
  private let done: Bucket.Completion<TieringMachine.Input>
  private let state: Mutex<State> = Mutex(State())

  private static var blocksPerPart: Int { 4 }
  /// Bounds what a failure or a leader change throws away.
  private static var blocksPerUpload: Int { 64 }

  init(
    from replica: any TieredReplica, to directory: String, level: Int?, services: RemoteServices,
    done: @escaping Bucket.Completion<TieringMachine.Input>
  ) {
    (self.replica, self.directory, self.level, self.services, self.done) = (replica, directory, level, services, done)
  }

  func start(_ planned: [RemoteSegment], after producers: ProducerTable) {
    self.queuePart(Progress(planned: planned[...], producers: producers, startedAt: self.services.runtime.environment.now()))
  }

  private func queuePart(_ progress: Progress) {
    guard let planned = progress.planned.first else { return }
    self.state.withLock { $0.openCount += 1 }
    let runtime: RemoteRuntime = self.services.runtime
    self.services.uploads.acquire {
      runtime.environment.submit(to: runtime.uploadLane(planned.id.nonce)) {
        do throws(TieringFault) {
          if let fault = self.state.withLock({ $0.fault }) { throw fault }
          let blocks: [LocalBatches] = try self.read(planned, from: progress.encoder?.segment.endOffset ?? planned.baseOffset)
          runtime.environment.performAtLowPriority { self.send(blocks, of: planned, progress) }
        } catch { self.endPart(error) }
      }
    }
  }

  private func read(_ planned: RemoteSegment, from start: Offset) throws(TieringFault) -> [LocalBatches] {
    var (blocks, offset): ([LocalBatches], Offset) = ([], start)
    let paced: Int = self.services.pace.withLock { $0.partByteCount } / self.services.sizes.blockByteCount
    // A rate limit counts whole parts.
    let countMax: Int = self.services.uploads.bytesPerSecond == nil ? min(Self.blocksPerPart, max(1, paced)) : 1
    while offset < planned.endOffset, blocks.count < countMax {
      blocks.append(
        try self.replica.batches(offset..<planned.endOffset, byteCount: self.services.sizes.blockByteCount, epoch: planned.id.epoch))
      offset = blocks[blocks.count - 1].endOffset
    }
    return blocks
  }

  private func send(_ blocks: [LocalBatches], of planned: RemoteSegment, _ before: Progress) {
    var progress: Progress = before
    var encoder: SegmentEncoder =
      progress.encoder ?? SegmentEncoder(planned, level: self.level, time: self.services.runtime.timestamp())
    for block in blocks { progress.producers.record(block.bytes) }
    let (byteCount, now): (Int, Instant) = (blocks.reduce(0) { $0 + $1.bytes.readableBytes }, self.services.runtime.environment.now())
    progress.byteCount += byteCount
    let isDue: Bool = self.services.pace.withLock { $0.endsUpload(after: now - before.startedAt) }
    let isFull: Bool = isDue || progress.byteCount >= Self.blocksPerUpload * self.services.sizes.blockByteCount
    let isLast: Bool = isFull || blocks.last?.endOffset == planned.endOffset
    let part: (name: String, bytes: ByteBuffer)
    do throws(TieringFault) { part = try encoder.encodePart(blocks, isLast: isLast) } catch { return self.endPart(error) }
    progress.encoder = isLast ? nil : encoder
    if isLast {
      self.state.withLock { ($0.finished, $0.producers) = ($0.finished + [encoder.segment], progress.producers) }
      progress.planned = isFull || self.services.uploads.bytesPerSecond != nil ? [] : progress.planned.dropFirst()
    }
    self.services.uploads.record(byteCount: part.bytes.readableBytes)
    self.queuePart(progress)
    self.services.bucket.put(self.directory + part.name, part.bytes, if: .always) { result in
      let time: Duration = self.services.runtime.environment.now() - now
      let fault: TieringFault? = if case .failure(let fault) = result { fault } else { nil }
      self.services.pace.withLock { pace in
        pace.notePart(byteCount: byteCount, took: time, hasFailed: fault != nil)
        self.services.uploads.setCountMax(pace.width)
      }
      self.endPart(fault)
    }
  }

  private func endPart(_ fault: TieringFault?) {
    let state: State = self.state.withLock { state in
      (state.openCount, state.fault) = (state.openCount - 1, state.fault ?? fault)
      return state
    }
    self.services.uploads.release()
    if state.openCount == 0 {
      self.done(state.fault.map { .failure($0) } ?? .success(.uploaded(state.finished, producers: state.producers)))
    }
  }
}
