import Logging
import Model
import Observability
import Testing

@Suite struct FlightRecorderTests {
  @Test func theLastEventsAreKeptInTheirOrder() {
    let recorder = FlightRecorder<Int>(capacity: 3)
    #expect(recorder.entries.isEmpty)
    for number in 1...2 { recorder.record(number, at: Timestamp(Int64(number))) }
    #expect(recorder.entries.map(\.event) == [1, 2])
    for number in 3...7 { recorder.record(number, at: Timestamp(Int64(number))) }
    #expect(recorder.entries.map(\.event) == [5, 6, 7])
    #expect(recorder.entries.map(\.time.rawValue) == [5, 6, 7])
    #expect(recorder.entriesOfCrash.map(\.event) == [5, 6, 7])
  }

  @Test(arguments: [1, 128, 300]) func laterEventsDoNotChangeWhatWasRead(capacity: Int) {
    let recorder = FlightRecorder<Int>(capacity: capacity)
    let read = (0..<700).map { number in
      recorder.record(number, at: Timestamp(0))
      return recorder.entries
    }
    for (last, entries) in read.enumerated() { #expect(entries.map(\.event) == Array((0...last).suffix(capacity))) }
  }

  @Test func linesHaveTheTimeThatTheyAreGiven() {
    let log = RecordedLog()
    log.turn(to: Timestamp(1_700_000_000_123))
    log.logger.trace("voted", metadata: ["for": "2", "epoch": "7"])
    log.turn(to: Timestamp(1_700_000_001_000))
    log.logger.error("lost")
    let lines = log.text.split(separator: "\n")
    #expect(lines.count == 2)
    #expect(lines.first?.hasPrefix("2023-11-14T22:13:20.123Z TRACE voted epoch=7 for=2") == true)
    #expect(lines.last?.hasPrefix("2023-11-14T22:13:21.000Z ERROR lost") == true)
  }
}
