import Base
import Testing

@Suite struct CivilTimeTests {
  @Test func monthsFollowEachOther() {
    #expect(CivilTime.days(year: 1970, month: 1, day: 1) == 0)
    var days: Int64 = CivilTime.days(year: -401, month: 1, day: 1)
    for year: Int64 in -401...2_401 {
      let isLeap: Bool = year.isMultiple(of: year.isMultiple(of: 100) ? 400 : 4)
      let counts: [Int64] = [31, isLeap ? 29 : 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]
      for (month, count) in zip(Int64(1)..., counts) {
        guard CivilTime.days(year: year, month: month, day: 1) == days, CivilTime.dayCount(year: year, month: month) == count,
          CivilTime.date(days: days) == (year, month, 1), CivilTime.date(days: days + count - 1) == (year, month, count)
        else {
          Issue.record("month \(month) of \(year) is wrong")
          return
        }
        days += count
      }
    }
  }

  @Test(arguments: ["0001-01-01", "2024-02-29", "9999-12-31"]) func datesRoundTrip(text: String) throws {
    var output: [UInt8] = []
    CivilTime.appendDate(days: try #require(CivilTime.parseDate(text)), to: &output)
    #expect(output == Array(text.utf8))
  }

  @Test func aDayMustExist() { #expect(CivilTime.parseDate("1900-02-29") == nil) }
}
