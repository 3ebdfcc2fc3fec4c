import ArgumentParser
import CommandSupport
import Testing

@testable import Commands

@Suite struct InputTextTests {
  /// 2026-03-01T12:00:00Z.
  private static let noon: Int64 = 1_772_366_400_000

  @Test(arguments: [
    "1772366400", "1772366400000", "1772366400.000", "@1772366400", "@1772366400000ms", "2026-03-01 12:00:00 +0000", " 2026/3/1 12:00\r\n",
    "2026-03-01t12:00:00z", "2026-03-01 12:00:00,000", "2026-03-01 12:00 UTC", "2026-03-01 13:00:00+01", "2026-03-01 13:00:00 +0100 CET",
    "2026-03-01T06:30:00-05:30", "-1h30m", "-1.5h", "-5400", "now-90m", "1 hour 30 minutes ago", "2026-03-02T06:00+18:00",
  ])
  func usualTimesAreAccepted(text: String) throws {
    #expect(try TimeArgument(text, now: Self.noon + 5_400_000).milliseconds == Self.noon)
    #expect(try TimeArgument(text, now: Self.noon).warning == nil)
  }

  @Test func everyTimestampCanBePrinted() {
    #expect(TimeArgument.text(milliseconds: .min) == "-292275055-05-16T16:47:04.192Z")
    #expect(TimeArgument.text(milliseconds: -1) == "1969-12-31T23:59:59.999Z")
    #expect(TimeArgument.text(milliseconds: .max) == "292278994-08-17T07:12:55.807Z")
  }

  @Test func smallNumbersAreMilliseconds() throws {
    for number: Int64 in [0, 5, 1000, 2000, 946_684_800_000] { #expect(try TimeArgument.parse("\(number)").milliseconds == number) }
  }

  @Test func ambiguousTimesKeepTheirMeaningWithAWarning() throws {
    var cases: [String: Int64] = ["-1M": Self.noon - 60_000, "+5": 5, "-0": 0, "0000000005": 5, "4102444800": 4_102_444_800_000]
    for number: Int64 in [2026, 86_400_000, 20_000_000, 177_236_640, 17_723_664_000, .max] {
      cases["\(number)"] = number
    }
    for (text, milliseconds) in cases {
      let time = try TimeArgument(text, now: Self.noon)
      #expect(time.milliseconds == milliseconds && time.warning != nil, "\(text)")
      #expect(throws: ValidationError.self, "\(text)") { try TimeArgument.parseStrictly(text) }
    }
    #expect(try TimeArgument.parse("1969-12-31T23:59:59.999Z").milliseconds == 0)
  }

  @Test func aRejectedTimeNamesTheCause() {
    let causes: [String: [String]] = [
      "number is ambiguous": ["@17723664000", "1.5", "20260301", "2026030112", "202603011200", "20260301120000"],
      "microseconds or nanoseconds": ["1772366400000000", "1772366400000000000"],
      "too many digits": ["@1772366400000000", "99999999999999999999999"], "day and month": ["01/03/2026", "1.3.2026 12:00"],
      "1 to 28": ["2026-02-29"], "0 to 23": ["2026-03-01 24:00"], "offset's hour": ["2026-03-01 12:00 +9900"], "write -1h": ["1h"],
      "unknown or ambiguous": ["2026-03-01 12:00 CST", "2026-03-01 1:00 PM", "2026-03-01-12"], "months": ["1M ago"],
      "expected a duration": ["-", "--1h", "-1h30", "-99999999999999d"],
      "expected a time": ["", "@", "12:00", "2026-03-01 ١٢:00"],
    ]
    for (cause, texts) in causes {
      for text in texts {
        let error = #expect(throws: ValidationError.self, "\(text)") { try TimeArgument.parse(text) }
        #expect(error?.message.contains(cause) == true, "\(text): \(error?.message ?? "")")
      }
    }
  }

  @Test func units() {
    #expect(DurationArgument(argument: "1m30s")?.duration == .seconds(90))
    #expect(ByteCountArgument(argument: "2Mi")?.byteCount == 2_097_152)
    #expect(ByteCountArgument(argument: "16.384")?.byteCount == 16)
    #expect(ByteCountArgument(exactly: "16.384") == nil)
  }

  @Test func decodingDoesNotDependOnChunkBoundaries() {
    let text = "a\r\n€😀\n"
    let marked = "\u{FEFF}" + text
    let pairs: [[UInt8]] = marked.utf16.map { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
    let inputs: [[UInt8]] = [Array(text.utf8), Array(marked.utf8), pairs.flatMap { $0 }, pairs.flatMap { $0.reversed() }]
    for input in inputs {
      for size in 1...input.count {
        var decoder = InputDecoder()
        var output: [UInt8] = []
        for start in stride(from: 0, to: input.count, by: size) { output += decoder.decode(input[start...].prefix(size)) }
        output += decoder.decode([])
        #expect(output == Array(text.utf8))
        #expect(!decoder.hasFailed)
      }
    }
  }

  @Test func keySeparatorEscapes() {
    let cases: [String: String] = [#"\t"#: "\t", #"\x1f\0"#: "\u{1F}\0", #"\\t"#: #"\t"#, #"\"#: #"\"#, #"\|"#: #"\|"#, "::": "::"]
    for (text, separator) in cases { #expect(LineParser.separator(text) == Array(separator.utf8), "\(text)") }
  }
}
