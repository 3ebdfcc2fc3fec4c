import AccessControl
import Model
import Testing

@Suite("Quota table")
struct QuotaTableTests {
  private let alice: QuotaEntity.Name = .init("alice")
  private let app: QuotaEntity.Name = .init("app")

  @Test func precedenceIsKafkas() throws {
    let order: [(QuotaEntity.Name?, QuotaEntity.Name?)] = [
      (self.alice, self.app), (self.alice, .default), (self.alice, nil), (.default, self.app), (.default, .default), (.default, nil),
      (nil, self.app), (nil, .default),
    ]
    var table = QuotaTable()
    for (user, client) in order { table[QuotaEntity(user: user, clientID: client), .producerByteRate] = 1 }
    #expect(table.resolve(.consumerByteRate, user: "alice", clientID: "app") == nil)
    for (user, client) in order {
      let quota = try #require(table.resolve(.producerByteRate, user: "alice", clientID: "app"))
      #expect(quota.rule == QuotaEntity(user: user, clientID: client))
      #expect(quota.account == QuotaEntity(user: user.map { _ in self.alice }, clientID: client.map { _ in self.app }))
      table[quota.rule, .producerByteRate] = nil
    }
    #expect(table == QuotaTable())
  }

  @Test func invalidEntitiesAreRejected() {
    var entities: [[(type: String, name: String?)]] = [
      [], [("group", "a")], [("user", "")], [("user", "a"), ("user", "b")], [("ip", nil), ("user", nil)],
    ]
    for text in ["example.com", "1.2.3", "1.2.3.256", "+1.2.3.4", ":", ":::", "1::2::3", "1:2:3:4:5:6:7:8:9", "[", "%:", "::10000"] {
      entities.append([("ip", text)])
    }
    for entity in entities {
      let error = #expect(throws: ApiError.self, "\(entity)") { try QuotaEntity(components: entity) }
      #expect(error?.code == .invalidRequest)
    }
  }

  @Test(arguments: [("0:0:0:0:0:0:0:1", "::1"), ("[FE80::A]", "fe80::a%eth0"), ("10.0.0.1", "::ffff:10.0.0.1")])
  func anAddressMatchesInAnySpelling(configured: String, seen: String) throws {
    var table = QuotaTable()
    table[try QuotaEntity(components: [("ip", configured)]), .connectionCreationRate] = 5
    #expect(table.resolve(address: seen)?.value == 5)
    #expect(table.resolve(address: "10.0.0.2") == nil)
  }

  @Test func changesAreValidatedAndMinimal() throws {
    let user = QuotaEntity(user: self.alice)
    var table = QuotaTable()
    table[user, .producerByteRate] = 10
    for value in [0, -1, 1.5, 1e-9, 1e30, Double.nan, .infinity] {
      #expect(throws: ApiError.self) { try table.changes(for: user, operations: [("producer_byte_rate", value)]) }
    }
    for keys in [["speed"], ["connection_creation_rate"], ["request_percentage", "request_percentage"]] {
      #expect(throws: ApiError.self) { try table.changes(for: user, operations: keys.map { ($0, 1) }) }
    }
    let changes = try table.changes(
      for: user, operations: [("producer_byte_rate", 10), ("consumer_byte_rate", nil), ("speed", nil), ("request_percentage", 0.5)])
    #expect(changes.map { $0.key } == [.requestPercentage])
  }

  @Test func filtersSelectEntities() throws {
    let all = [
      QuotaEntity(clientID: self.app), QuotaEntity(user: .default), QuotaEntity(user: self.alice),
      QuotaEntity(user: self.alice, clientID: self.app),
    ]
    var table = QuotaTable()
    for entity in all { table[entity, .requestPercentage] = 1 }
    func find(_ components: [(type: String, matchType: Int8, match: String?)], strict: Bool = false) throws -> [Int?] {
      table.entries(matching: try QuotaFilter(components: components, isStrict: strict)).map { all.firstIndex(of: $0.entity) }
    }
    #expect(try find([]) == [0, 1, 2, 3])
    #expect(try find([("user", 0, "alice")]) == [2, 3])
    #expect(try find([("user", 1, nil)]) == [1])
    #expect(try find([("user", 2, nil)], strict: true) == [1, 2])
    #expect(throws: ApiError.self) { try find([("user", 0, nil)]) }
    #expect(throws: ApiError.self) { try find([("user", 3, nil)]) }
    #expect(throws: ApiError.self) { try find([("user", 2, nil), ("ip", 2, nil)]) }
  }
}
