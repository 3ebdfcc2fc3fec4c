import Logging
import Model
import Observability
import Testing

@Suite struct LogEscapingTests {
  @Test func controlCharactersBeyondASCIIAreEscaped() {
    let line = LogLine(time: Timestamp(0), level: .info, message: "é\u{1B}\n\u{2028}", fields: [("group", "a\u{9B}\u{202E}"), ("id", "é")])
    #expect(line.text == #"1970-01-01T00:00:00.000Z INFO  é\x1b\n\u{2028} group="a\u{009B}\u{202E}" id=é"# + "\n")
  }
}
