import Base
import LogCore
import Model
import Testing

@Suite struct GroupCommitMachineTests {
  private func effects(_ inputs: [GroupCommitMachine.Input]) -> [GroupCommitMachine.Effect?] {
    var machine = GroupCommitMachine()
    return inputs.map { machine.handle($0) }
  }

  private func response(_ leader: Int32) -> [GroupCommitMachine.Input] {
    [.responseBegan, .flushRequested, .responseEnded(leader: NodeID(leader))]
  }

  private func busyPass(took milliseconds: Int) -> [GroupCommitMachine.Input] {
    [.flushRequested, .passBegan, .flushRequested, .passEnded(leaders: [NodeID(2), NodeID(3)], took: .milliseconds(milliseconds))]
  }

  @Test func aResponseStartsOnePassAtItsEnd() { #expect(self.effects(self.response(2)) == [nil, nil, .startPass]) }

  @Test func aFastDiskGoesOnAtOnce() { #expect(self.effects(self.busyPass(took: 1)) == [.startPass, nil, nil, .startPass]) }

  @Test func aSlowDiskWaitsForEveryLeaderOrTheTimer() {
    let pass = self.busyPass(took: 8)
    #expect(self.effects(pass) == [.startPass, nil, nil, .setTimer(.microseconds(500), pass: 1)])
    #expect(Array(self.effects(pass + self.response(2) + self.response(3))[4...]) == [nil, nil, nil, nil, nil, .startPass])
    #expect(Array(self.effects(pass + [.timerFired(pass: 0), .timerFired(pass: 1)])[4...]) == [nil, .startPass])
  }

  /// Whether, in a random order of events, passes never overlap and every request gets one.
  private func servesEveryRequest(seed: UInt64, dropsTimers: Bool) -> Bool {
    var (machine, generator) = (GroupCommitMachine(), SeededGenerator(seed: seed))
    var due: [GroupCommitMachine.Input] = (0..<30).map { $0 % 3 == 0 ? .responseBegan : .flushRequested }
    var (hasRequest, isRunning) = (false, false)
    while let index = due.indices.randomElement(using: &generator) {
      let (input, leader) = (due.remove(at: index), NodeID(Int32.random(in: 2...3, using: &generator)))
      switch input {
      case .flushRequested: hasRequest = true
      case .responseBegan: due.append(.responseEnded(leader: leader))
      case .passBegan:
        hasRequest = false
        due.append(.passEnded(leaders: [leader], took: .milliseconds(8)))
      case .passEnded: isRunning = false
      case .responseEnded, .timerFired: break
      }
      switch machine.handle(input) {
      case .startPass:
        if exchange(&isRunning, with: true) { return false }
        due.append(.passBegan)
      case .setTimer(_, let pass): if !dropsTimers { due.append(.timerFired(pass: pass)) }
      case nil: break
      }
    }
    return !hasRequest && !machine.isBusy
  }

  @Test func everyRequestGetsAPass() {
    #expect((0..<300).allSatisfy { self.servesEveryRequest(seed: $0, dropsTimers: false) })
    #expect((0..<300).contains { !self.servesEveryRequest(seed: $0, dropsTimers: true) })
  }
}
