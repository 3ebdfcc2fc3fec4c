import Base
import Testing
import Tiering

@Suite struct DownloadCacheTests {
  private var cache = DownloadCache<Int, Int>(byteCountMax: 100)

  private mutating func ask(_ key: Int, ahead: Bool = false, at milliseconds: Int = 0) -> String {
    let lookup = self.cache.lookUp(key, byteCount: 10, isReadAhead: ahead, now: .origin + .milliseconds(milliseconds))
    #expect(self.cache.byteCount <= 100)
    return String("\(lookup)".prefix { $0 != "(" })
  }

  @Test mutating func readersTakeTurnsAndReadAheadGetsHalf() {
    #expect((0..<10).count { self.ask($0, ahead: true) == "reserved" } == 5)
    #expect((0..<20).count { self.ask($0) == "reserved" } == 5)
    for key in 0..<10 { self.cache.complete(key, .success(key), now: .origin) }
    #expect(self.ask(10) == "deferred")
    self.cache.finish(7)
    #expect([7, 10, 7, 0].map { self.ask($0) } == ["ready", "reserved", "deferred", "ready"])
    // A reader that has gone pins nothing.
    #expect(self.ask(11, at: 3_000) == "reserved")
    self.cache.removeIdle(now: .origin + .seconds(100))
    #expect(self.cache.byteCount == 20)
  }

  @Test mutating func aFailureIsShownBrieflyAndRetriedLater() {
    _ = self.ask(1)
    self.cache.complete(1, .failure(TieringFault(.corrupt, "")), now: .origin)
    #expect([10, 500, 1_000, 9_000].map { self.ask(1, at: $0) } == ["failed", "deferred", "reserved", "loading"])
  }
}
