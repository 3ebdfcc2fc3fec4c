import ConfigCore
import Testing

struct ShareOffsetResetTests {
  @Test func durationsAreRead() {
    #expect(ShareOffsetReset("by_duration:P1DT2H3M4.5S") == .age(milliseconds: 93_784_500))
    #expect(ShareOffsetReset("by_duration:pt5m") == .age(milliseconds: 300_000))
  }

  @Test(arguments: ["", "P", "PT", "P1DT", "P1M", "PT1S1H", "-PT1H", "PT1.5H", "PT1..S", "1h"]) func othersAreRejected(text: String) {
    #expect(ShareOffsetReset("by_duration:" + text) == nil)
  }
}
