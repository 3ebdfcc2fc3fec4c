import Environment
import Synchronization
import Testing
import VirtualWorld

@testable import Controller

@Suite struct DeferredReleaseTests {
  /// Records when its value is freed.
  private final class Witness: Sendable {
    private let flag: Mutex<Bool> = Mutex(false)

    var isFreed: Bool { self.flag.withLock { $0 } }
    func noteFreed() { self.flag.withLock { $0 = true } }
  }

  private final class Value: Sendable {
    private let witness: Witness

    init(_ witness: Witness) { self.witness = witness }
    deinit { self.witness.noteFreed() }
  }

  private let environment: VirtualEnvironment = VirtualEnvironment(disk: FaultyDisk(seed: 1), seed: 1)

  /// Hands over the only reference to a new value.
  private func freeValue() -> Witness {
    let witness = Witness()
    DeferredRelease.free(Value(witness), in: self.environment)
    return witness
  }

  @Test("A value is kept for a second, and then freed without leaving a timer or work behind")
  func delay() {
    let witness = self.freeValue()
    self.environment.advance(by: .milliseconds(999))
    #expect(!witness.isFreed)
    self.environment.advance(by: .milliseconds(1))
    #expect(witness.isFreed)
    #expect(self.environment.timerCount == 0 && self.environment.pendingWorkCount == 0)
  }

  @Test("The controller lane frees the value, not the timer")
  func lane() {
    self.environment.hold(.controller)
    let witness = self.freeValue()
    self.environment.advance(by: .seconds(10))
    #expect(self.environment.timerCount == 0)
    #expect(!witness.isFreed)
    self.environment.release(.controller)
    self.environment.settle()
    #expect(witness.isFreed)
  }
}
