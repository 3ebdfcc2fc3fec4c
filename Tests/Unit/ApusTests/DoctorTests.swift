import Environment
import KafkaClient
import Testing

@testable import Commands

/// What the doctor makes of what was measured.
@Suite struct DoctorTests {
  @Test(arguments: [(1_048_576, Finding.Verdict.good), (65_536, .doubtful), (1024, .bad)])
  func openFiles(max: Int, verdict: Finding.Verdict) {
    let finding = MachineCheck.openFiles(max: max)
    #expect(finding.verdict == verdict && (finding.fix != nil) == (verdict != .good))
  }

  @Test func memoryAndClock() {
    #expect(MachineCheck.memory(available: 1 << 31, total: 1 << 32).verdict == .good)
    #expect(MachineCheck.memory(available: 1 << 29, total: 1 << 32).verdict == .doubtful)
    #expect(MachineCheck.memory(available: nil, total: nil).verdict == .good)
    #expect(MachineCheck.clock(errorMicroseconds: 1500).text == "synchronized to within 1.5 ms")
    #expect(MachineCheck.clock(errorMicroseconds: -1).verdict == .doubtful)
  }

  @Test(arguments: [(50, 100, Finding.Verdict.good), (8, 100, .doubtful), (0, 100, .bad), (30, 1000, .doubtful)])
  func space(usable: Int64, total: Int64, verdict: Finding.Verdict) {
    let space = DiskSpace(totalByteCount: total << 30, usableByteCount: usable << 30)
    #expect(MachineCheck.space(at: "/data", space).verdict == verdict)
  }

  @Test func syncs() {
    #expect(MachineCheck.sync([0.1, 0.2, 30], in: "/data").verdict == .good)
    let slow = MachineCheck.sync([5, 12, 30], in: "/data")
    #expect(slow.verdict == .doubtful && slow.text.contains("median 12.00 ms, max 30.00 ms over 3 small writes"))
  }

  @Test func aDirectoryThatIsNotThereYetIsLookedForAbove() {
    #expect(MachineCheck.existing("/no/such/directory") == "/")
    #expect(MachineCheck.sync(in: "/proc").verdict == .bad)
  }

  @Test func aBrokerThatAdvertisesItsOwnMachineToOthers() {
    let broker = BrokerDescription(id: 3, address: BrokerAddress(host: "localhost", port: 9092), rack: nil)
    let attempt = ClusterCheck.Attempt(broker: broker, failure: "refused")
    let elsewhere = ClusterCheck.finding(attempt, bootstrap: [BrokerAddress(host: "shop-1", port: 9092)])
    #expect(elsewhere.verdict == .bad && elsewhere.fix?.contains("is a loopback address") == true)
    let here = ClusterCheck.finding(attempt, bootstrap: [BrokerAddress(host: "127.0.0.1", port: 9092)])
    #expect(here.fix?.contains("is a loopback address") == false)
  }
}
