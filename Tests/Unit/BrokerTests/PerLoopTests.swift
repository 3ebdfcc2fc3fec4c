import Base
import Dispatch
import Environment
import Model
import Records
import Synchronization
import Testing

@testable import Broker

@Suite struct PerLoopTests {
  /// 32 loops. The test says which one it is on.
  private final class Loops: Sendable {
    let index: Mutex<Int?> = Mutex(nil)
    var loops: EventLoops { EventLoops(count: 32) { self.index.withLock { $0 } } }
    func enter(_ index: Int?) { self.index.withLock { $0 = index } }
  }

  private final class Token: Sendable {}

  private final class Wait: WaitingFetch {
    let partitionCount: Int
    init(_ partitionCount: Int) { self.partitionCount = partitionCount }
    func abandon() {}
  }

  @Test func everyLoopAndItsConnectionsHaveOnePart() {
    let threads = Loops()
    let state = PerLoop(threads.loops) { 0 }
    var parts: Set<ObjectIdentifier> = [ObjectIdentifier(state.current)]
    for loop in 0..<32 {
      threads.enter(loop)
      #expect(state.current === state.part(of: UInt64(64 + loop)))
      parts.insert(ObjectIdentifier(state.current))
    }
    #expect(parts.count == 33)
  }

  @Test func noLoopKeepsAnOldValue() {
    let threads = Loops()
    let published = Published(Token(), loops: threads.loops)
    weak var old: Token?
    old = published.value
    let new = Token()
    published.publish(new)
    #expect(old == nil)
    for loop in 0..<32 {
      threads.enter(loop)
      #expect(published.value === new)
    }
  }

  /// The copy of loop 0 is replaced first, and that of loop 31 last.
  @Test func aValueIsNeverOlderOnAnotherLoop() {
    let threads = Loops()
    let published = Published(0, loops: threads.loops)
    let done = DispatchGroup()
    DispatchQueue.global().async(group: done) { for value in 1...2_000 { published.publish(value) } }
    var inversionCount = 0
    repeat {
      threads.enter(0)
      let first = published.value
      threads.enter(31)
      if published.value < first { inversionCount += 1 }
    } while done.wait(timeout: .now()) == .timedOut
    #expect(inversionCount == 0 && published.value == 2_000)
  }

  @Test func theLimitOnWaitingFetchesCoversAllLoops() {
    let waits = ConnectionWaits(loops: Loops().loops)
    for id in UInt64(0)..<25 { #expect(waits.add(Wait(20_000), connectionID: id)) }
    #expect(!waits.add(Wait(20_000), connectionID: 25))
    #expect(waits.count == 25 && waits.take(connectionID: 3).count == 1)
    #expect(waits.add(Wait(20_000), connectionID: 25))
  }

  @Test func trafficIsSummedOverTheLoops() {
    let threads = Loops()
    let traffic = Traffic(loops: threads.loops)
    for loop in 0..<32 {
      threads.enter(loop)
      traffic.noteProduced(records: 1, bytes: 10, topic: .zero, by: UInt64(loop))
      traffic.noteRefusal(.corruptMessage)
    }
    let sum = traffic.measures
    #expect(sum.producedRecordCount == 32 && sum.producedByteCount == 320 && sum.refusals.map { $0.count } == [32])
  }

  @Test func largeBatchesOfAllLoopsShareAFewWorkspaces() {
    let threads = Loops()
    let (pool, validator) = (WorkspacePool(loops: threads.loops), RecordBatchValidator(rules: BatchRules()))
    var workspaces: [Int: Set<ObjectIdentifier>] = [:]
    for loop in 0..<32 {
      threads.enter(loop)
      _ = try? pool.validate(with: validator) { validator, workspace throws(BatchRefusal) in
        workspaces[validator.rules.maximumDecompressedByteCount, default: []].insert(ObjectIdentifier(workspace))
        throw BatchRefusal(.messageTooLarge, "")
      }
    }
    #expect(workspaces.mapValues { $0.count } == [16 << 20: 32, 128 << 20: 8])
  }
}
