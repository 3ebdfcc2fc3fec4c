import Base
import ConfigCore
import Takeover
import Testing

struct ConnectionListTests {
  private func connection(_ id: UInt64) -> AcceptedConnection { .init(client: IPAddress(high: 1, low: id), clientPort: 1, listenerPort: 2) }

  @Test func aCopyFollowsFromTheChangedPages() {
    var (list, copy, open, generator) = (ConnectionList(), ConnectionList(), Set<UInt64>(), SeededGenerator(seed: 1))
    for step in 1...5000 {
      let id = UInt64.random(in: 0..<700, using: &generator)
      if open.remove(id) != nil { list.remove(id: id) } else if list.add(self.connection(id), id: id) { open.insert(id) }
      #expect(list.pages(after: list.version - 1).count == 1)
      guard step % 37 == 0 else { continue }
      copy.apply(list.pages(after: copy.version))
      #expect(copy.connections.map(\.client.low).sorted() == open.sorted() && list.pages(after: copy.version).isEmpty)
    }
  }

  @Test func bothSidesAreBounded() {
    var (list, copy) = (ConnectionList(), ConnectionList())
    let added = (0..<UInt64(100_010)).count { list.add(self.connection($0), id: $0) }
    copy.apply(list.pages(after: 0))
    copy.apply([-1, 1000, .max].map { .init(index: $0, version: 1, connections: [self.connection(0)]) })
    #expect(added == 100_000 && copy.connections.count == 100_000)
  }
}
