import Environment
import LogCore
import Model
import Testing
import VirtualWorld

@testable import Storage

@Suite struct NewLogsFileTests {
  private static let path = "/data/" + LogDirectoryFile.newLogs

  private func isListed(_ index: Int, in store: LogDirectory) -> Bool {
    store.checkpoints.newLogs.endOffset(of: WriteAheadFixture.partition(index), topicID: WriteAheadFixture.topicID) > .zero
  }

  @Test func aLogIsListedFromItsFirstRecordsUntilItsCheckpointOrDeletion() throws {
    var fixture = try WriteAheadFixture(count: 3)
    for index in 0..<3 {
      try fixture.logs[index].append(makeBatch(values: [[1]]))
      try fixture.logs[index].flush()
    }
    fixture.store.noteHighWatermark(Offset(1), of: WriteAheadFixture.partition(0))
    try fixture.store.writeCheckpoints()
    try fixture.logs[1].delete(id: KafkaUUID(high: 3, low: 4)).mark()
    fixture.disk.losePower(modes: [.all])
    let store = try WriteAheadFixture.open(fixture.disk)
    #expect((0..<3).map { self.isListed($0, in: store) } == [false, false, true])
    #expect(!store.namesTopic(KafkaUUID(high: 5, low: 6), of: WriteAheadFixture.partition(2)))
  }

  @Test(arguments: ["\n", "\r\n", "\n\n"]) func aTornLineHidesNoOther(lineBreak: String) throws {
    let fixture = try WriteAheadFixture(count: 0)
    let id = WriteAheadFixture.topicID
    try SmallFile.replace(
      Self.path, with: ["\u{FEFF}t-0 \(id) 5", "t-1 \0\0", "t-2 \(id) 7"].joined(separator: lineBreak), on: fixture.disk)
    fixture.disk.killProcess()
    let store = try WriteAheadFixture.open(fixture.disk)
    #expect((0..<3).map { self.isListed($0, in: store) } == [true, false, true])
  }
}
