import AccessControl
import JSON
import Synchronization
import Testing

@testable import Console

@Suite struct SessionTableTests {
  private final class User: ConsoleUser {
    let principal: Principal
    let isReleased: Mutex<Bool> = Mutex(false)

    init(_ name: String) { self.principal = Principal(user: name) }
    func verify() {}
    func answer(_ question: ConsoleQuestion, host: String) -> JSONValue { .null }
    func authorizeDiagnostics(host: String) {}
    func releaseResources() { self.isReleased.withLock { $0 = true } }
  }

  private let start: ContinuousClock.Instant = .now

  /// Opens one session per user, and returns the positions of those that are still valid after `seconds`.
  private func survivors(of users: [User], after seconds: Int = 0) -> [Int] {
    var table = SessionTable()
    for (index, user) in users.enumerated() {
      table.insert(.init(key: Array("\(index)".utf8), user: user, expiresAt: self.start + .seconds(60), verifiedAt: self.start))
    }
    return users.indices.filter { index in
      var copy = table
      return copy.use(Array("\(index)".utf8), now: self.start + .seconds(seconds)) != nil
    }
  }

  @Test func sessionsExpire() {
    #expect(self.survivors(of: [User("a")], after: 59) == [0])
    #expect(self.survivors(of: [User("a")], after: 60) == [])
  }

  @Test func oneUserCannotEvictAnother() {
    #expect(self.survivors(of: [User("a")] + Array(repeating: User("b"), count: 299)) == [0] + Array(284..<300))
  }

  @Test func sessionsAndTheirResourcesAreBounded() {
    let users = (0..<300).map { User("\($0)") }
    #expect(self.survivors(of: users) == Array(44..<300))
    let released = users.map { $0.isReleased.withLock { $0 } }
    #expect(!released.dropLast(SessionTable.activeCountMax).contains(false) && released.last == false)
  }
}
