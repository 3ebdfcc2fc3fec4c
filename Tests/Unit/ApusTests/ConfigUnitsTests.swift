import CommandSupport
import Testing

@Suite struct ConfigUnitsTests {
  @Test(arguments: [
    ("retention.ms", "7d", "604800000"), ("retention.ms", "1h30m", "5400000"), ("retention.ms", "1.5 Hours", "5400000"),
    ("retention.ms", "-1", "-1"), ("retention.ms", "9223372036854775807", "9223372036854775807"), ("log.retention.hours", "2w", "336"),
    ("segment.bytes", "1GiB", "1073741824"), ("segment.bytes", "100mb", "100000000"), ("broker.rack", "1d", "1d"),
    ("leader.replication.throttled.rate", "1MiB/s", "1048576"), ("log.cleaner.io.max.bytes.per.second", "1.7E308", "1.7E308"),
  ])
  func converts(key: String, value: String, expected: String) throws { #expect(try ConfigUnits.convert(value, of: key) == expected) }

  @Test(arguments: [
    ("retention.ms", "1GiB"), ("retention.ms", "6M"), ("retention.ms", "-1d"), ("retention.ms", "1h30"), ("retention.ms", "0.5ms"),
    ("retention.ms", "1,5h"), ("retention.ms", "99999999999999w"), ("log.retention.hours", "90m"), ("segment.bytes", "7d"),
  ])
  func rejects(key: String, value: String) {
    let error = #expect(throws: (any Error).self) { try ConfigUnits.convert(value, of: key) }
    #expect(error.map { "\($0)".hasPrefix("\(key)=\(value): ") } == true)
  }
}
