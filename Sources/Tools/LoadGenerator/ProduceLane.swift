import AccessControl
import Base
import KafkaClient
import Model
import NIOCore
import Synchronization
import Wire

/// When which batch is due: shared by all lanes, so that together they keep one rate and one total.
package final class SendSchedule: Sendable {
  private let next = Atomic<Int>(0)
  private let batchCountMax: Int
  private let duration: Duration?
  private let interval: Duration?
  private let startNanoseconds = Atomic<Int64>(0)

  /// - Parameters:
  ///   - interval: between the intended times of consecutive batches; nil sends as fast as it goes.
  package init(batchCountMax: Int, duration: Duration?, interval: Duration?) {
    (self.batchCountMax, self.duration, self.interval) = (batchCountMax, duration, interval)
  }

  /// Takes the next batch: its number and the time at which it ought to be sent (nil: now). Nil once it is over.
  func take(now: Instant) -> (index: Int, due: Instant?)? {
    // Whoever comes first starts the clock for all.
    _ = self.startNanoseconds.compareExchange(expected: 0, desired: now.nanoseconds, ordering: .relaxed)
    let start = Instant(nanoseconds: self.startNanoseconds.load(ordering: .relaxed))
    if let duration, now - start >= duration { return nil }
    let index = self.next.add(1, ordering: .relaxed).oldValue
    guard index < self.batchCountMax else { return nil }
    guard let interval else { return (index, nil) }
    let due = start + .nanoseconds(Int64(clamping: index.multipliedFullWidth(by: Int(interval.wholeNanoseconds)).low))
    if let duration, due - start >= duration { return nil }
    return (index, due)
  }
}

/// Keeps a number of produce requests of ready-made batches under way on one connection.
package final class ProduceLane: BenchLane {
  private let connection: BrokerConnection
  private let schedule: SendSchedule
  private let inFlightMax: Int
  private let expectsAnswer: Bool
  /// Is told what was written, if somebody reads it meanwhile.
  private let live: LiveReading?
  private var frames: ProduceFrames
  private let version: Int16
  private var inFlight = 0
  private var waiting: (index: Int, due: Instant?)?
  private var isOver = false
  private var hasFailed = false
  private var result = LaneResult()
  private let promise: EventLoopPromise<LaneResult>

  package init(
    _ connection: BrokerConnection, _ target: BenchTarget, partitions: [Int32], _ template: BatchTemplate, schedule: SendSchedule,
    acks: Acknowledgement, inFlight: Int, live: LiveReading? = nil
  ) throws {
    self.connection = connection
    self.schedule = schedule
    self.inFlightMax = inFlight
    self.live = live
    self.expectsAnswer = acks != .none
    self.promise = connection.eventLoop.makePromise(of: LaneResult.self)
    self.version = try connection.versions.version(of: ProduceRequest.self, notAbove: target.topicID == .zero ? 12 : 13)
    self.frames = ProduceFrames(target, partitions: partitions, template, acks: acks, version: self.version)
  }

  package func run() -> EventLoopFuture<LaneResult> {
    self.fill()
    return self.promise.futureResult
  }

  private func fill() {
    while self.inFlight < self.inFlightMax, !self.isOver {
      let now = MonotonicClock.now()
      guard let first = self.takeDueBatch(now: now) else { break }
      var dueTimes = [first.due]
      while dueTimes.count < self.frames.batchCountMax, let next = self.takeDueBatch(now: now) { dueTimes.append(next.due) }
      self.send(self.frames.next(index: first.index, batchCount: dueTimes.count), dueTimes: dueTimes)
    }
    if self.isOver, self.inFlight == 0, !self.hasFailed { self.promise.succeed(self.result) }
  }

  /// Nil if the run is over or the next batch is not due yet. A timer calls `fill` when it is due.
  private func takeDueBatch(now: Instant) -> (index: Int, due: Instant)? {
    guard let next = self.waiting ?? self.schedule.take(now: now) else {
      self.isOver = true
      return nil
    }
    if let due = next.due, due > now {
      if self.waiting == nil {
        let bound = NIOLoopBound(self, eventLoop: self.connection.eventLoop)
        self.connection.eventLoop.scheduleTask(in: .nanoseconds((due - now).wholeNanoseconds)) { bound.value.fill() }
      }
      self.waiting = next
      return nil
    }
    self.waiting = nil
    return (next.index, next.due ?? now)
  }

  /// `dueTimes` holds the scheduled time of each of the frame's batches, earliest first.
  private func send(_ frame: ProduceFrames.Frame, dueTimes: [Instant]) {
    let correlationID = self.connection.takeCorrelationID()
    var pieces = frame.pieces
    pieces[0].setInteger(correlationID, at: pieces[0].readerIndex + 8)
    self.inFlight += 1
    let bound = NIOLoopBound(self, eventLoop: self.connection.eventLoop)
    self.connection.write(pieces, correlationID: correlationID, expectsAnswer: self.expectsAnswer) { answer in
      bound.value.answered(answer, frame, dueTimes: dueTimes)
    }
  }

  private func answered(_ answer: Result<ByteBuffer, KafkaError>, _ frame: ProduceFrames.Frame, dueTimes: [Instant]) {
    self.inFlight -= 1
    switch answer {
    case .failure(let error): return self.fail(error)
    case .success(let body):
      if self.expectsAnswer, let error = self.refusal(in: body, frame, dueTimes) { return self.fail(error) }
    }
    self.result.records += frame.recordsPerBatch * frame.partitions.count
    self.result.bytes += frame.bytesPerBatch * frame.partitions.count
    self.result.requests += 1
    // One latency per request would hide a stall, because the batches that it delays share a few requests.
    let now = MonotonicClock.now()
    for due in dueTimes { self.result.latency.record(nanoseconds: (now - due).wholeNanoseconds) }
    self.fill()
  }

  /// Nil if the records were written.
  private func refusal(in body: ByteBuffer, _ frame: ProduceFrames.Frame, _ dueTimes: [Instant]) -> KafkaError? {
    do {
      let response = try RequestFrame.decodeAnswer(to: ProduceRequest.self, version: self.version, from: body)
      self.connection.throttle(milliseconds: response.throttleTimeMs)
      for topic in response.responses {
        for partition in topic.partitionResponses {
          if partition.errorCode != .none {
            return KafkaError(partition.errorCode, partition.errorMessage, about: "partition \(partition.index)", needs: .write)
          }
          // A response may list the partitions in any order.
          if let live, let position = frame.partitions.firstIndex(of: partition.index) {
            live.wrote(frame.recordsPerBatch, to: partition.index, at: partition.baseOffset, due: dueTimes[position])
          }
        }
      }
      return nil
    } catch {
      return KafkaError.malformedAnswer(error, from: "\(self.connection.address)")
    }
  }

  private func fail(_ error: KafkaError) {
    // The first failure counts; what else is under way ends with the connection.
    if self.hasFailed { return }
    self.hasFailed = true
    self.isOver = true
    self.promise.fail(error)
    self.connection.close(error)
  }
}
