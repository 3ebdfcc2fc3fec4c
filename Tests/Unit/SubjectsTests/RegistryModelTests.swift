import Base
import JSON
import Testing

@testable import Subjects

struct RegistryModelTests {
  @Test(arguments: UInt64(1)...6)
  func racingMachinesKeepTheInvariants(seed: UInt64) throws {
    var world = RegistryWorld(seed: seed)
    try world.run()
    #expect(world.conflictCount > 0)
    #expect(world.checker.schemas.count > 5)
  }

  #if APUS_MUTANTS
    @Test(arguments: [(RegistryMutant.forgetsRetiredIDs, Violation.reusedID), (.reusesDeletedVersions, .lostVersion)])
    func theCheckerFinds(mutant: RegistryMutant, violation: Violation) {
      #expect(throws: violation) {
        for seed in UInt64(1)...6 {
          var world = RegistryWorld(seed: seed, mutant: mutant)
          try world.run()
        }
      }
    }
  #endif
}

enum Violation: Error {
  case reusedID, lostVersion, wrongVersions, wrongSettings, skippedRecord
}

/// Knows only the requests and their responses.
private struct RegistryChecker {
  enum Operation {
    case register(subject: String, schema: String)
    case delete(subject: String, isPermanent: Bool)
    case set(path: String, response: String)
  }

  private(set) var schemas: [Int: String] = [:]
  private var versions: [String: (id: Int, isDeleted: Bool)] = [:]
  private var settings: [String: String] = [:]

  mutating func acknowledge(_ operation: Operation, _ decision: RegistryDecision) throws {
    guard decision.status == 200 else { return }
    let response = try JSONParser.parse(String(decoding: decision.body, as: UTF8.self))
    switch operation {
    case .register(let subject, let schema):
      let (id, number) = (try #require(response["id"]?.asInt), try #require(response["version"]?.asInt))
      if let old = self.schemas.updateValue(schema, forKey: id), old != schema { throw Violation.reusedID }
      if decision.records.isEmpty { return }
      if let old = self.versions.updateValue((id, false), forKey: "\(subject)/\(number)"), old.id != id { throw Violation.lostVersion }
      for older in 0..<number where self.versions["\(subject)/\(older)"] ?? (0, false) == (id, true) {
        self.versions["\(subject)/\(older)"] = nil
      }
    case .delete(let subject, let isPermanent):
      for number in response.asArray ?? [response] {
        let name = "\(subject)/\(number.text)"
        if isPermanent { self.versions[name] = nil } else { self.versions[name]?.isDeleted = true }
      }
    case .set(let path, let response): self.settings[path] = response
    }
  }

  /// The machine has replayed the whole log.
  func check(_ machine: inout RegistryMachine) throws {
    func get(_ path: String) -> String { String(decoding: machine.decide(request("GET \(path)")) { _ in true }.body, as: UTF8.self) }
    let listed = try JSONParser.parse(get("/schemas?deleted=true")).asArray ?? []
    guard listed.count == self.versions.count else { throw Violation.wrongVersions }
    for entry in listed {
      guard let expected = self.versions["\(entry["subject"]?.asString ?? "")/\(entry["version"]?.text ?? "")"],
        entry["id"]?.asInt == expected.id, (entry["deleted"] != nil) == expected.isDeleted
      else { throw Violation.wrongVersions }
      guard get("/schemas/ids/\(expected.id)/schema") == self.schemas[expected.id] else { throw Violation.reusedID }
    }
    guard self.settings.allSatisfy({ get($0.key) == $0.value }) else { throw Violation.wrongSettings }
  }
}

/// Three machines on one log, with conditional appends, restarts and compaction.
private struct RegistryWorld {
  struct Node {
    var machine: RegistryMachine
    var offset = 0
    var call: (request: RegistryRequest, operation: RegistryChecker.Operation)?
    var decision: RegistryDecision?
  }

  private(set) var checker = RegistryChecker()
  private(set) var conflictCount = 0
  private var random: SeededGenerator
  private let newNode: Node
  private var nodes: [Node]
  /// By offset. Compaction leaves gaps.
  private var log: [RegistryRecord?] = []

  init(seed: UInt64, mutant: RegistryMutant? = nil) {
    self.random = SeededGenerator(seed: seed)
    self.newNode = Node(machine: RegistryMachine(mutant: mutant, md5: digest))
    self.nodes = Array(repeating: self.newNode, count: 3)
  }

  mutating func run() throws {
    for _ in 0..<500 {
      let index = self.pick(3)
      switch self.pick(25) {
      case 0: self.nodes[index] = self.newNode
      case 1, 2: self.compact()
      case 3: try self.check(index)
      default: try self.step(index)
      }
    }
    self.nodes[0] = self.newNode
    for index in self.nodes.indices { try self.check(index) }
  }

  private mutating func pick(_ count: Int) -> Int { Int.random(in: 0..<count, using: &self.random) }

  private mutating func step(_ index: Int) throws {
    let call = self.nodes[index].call ?? self.newCall()
    self.nodes[index].call = call
    guard let decision = self.nodes[index].decision else {
      // A machine may lag, even in the middle of a batch.
      try self.replay(index, upTo: self.log.count - (self.pick(5) == 0 ? self.pick(4) : 0))
      self.nodes[index].decision = self.nodes[index].machine.decide(call.request) { _ in true }
      return
    }
    self.nodes[index].decision = nil
    guard decision.records.isEmpty || self.nodes[index].offset == self.log.count else {
      self.conflictCount += 1
      return
    }
    self.log += decision.records
    try self.checker.acknowledge(call.operation, decision)
    // The client repeats a request whose response was lost.
    if self.pick(10) > 0 { self.nodes[index].call = nil }
  }

  private mutating func newCall() -> (request: RegistryRequest, operation: RegistryChecker.Operation) {
    let subject = "s\(self.pick(2))"
    switch self.pick(16) {
    case 0:
      let body = self.pick(3) == 0 ? #"{"mode":"IMPORT"}"# : #"{"mode":"READWRITE"}"#
      return (request("PUT /mode?force=true", body), .set(path: "/mode", response: body))
    case 1:
      let body = self.pick(2) == 0 ? #"{"compatibilityLevel":"NONE"}"# : #"{"compatibilityLevel":"FULL_TRANSITIVE"}"#
      return (request("PUT /config", body), .set(path: "/config", response: body))
    case 2..<9:
      let (path, isPermanent) = (self.pick(3) == 0 ? "/versions/\(1 + self.pick(3))" : "", self.pick(2) == 0)
      return (request("DELETE /subjects/\(subject)\(path)?permanent=\(isPermanent)"), .delete(subject: subject, isPermanent: isPermanent))
    default:
      let schema = avro(self.pick(8))
      let more = self.pick(4) == 0 ? #","id":\#(1 + self.pick(20)),"version":\#(self.pick(4))"# : ""
      return (request("POST /subjects/\(subject)/versions", body(schema, more)), .register(subject: subject, schema: schema))
    }
  }

  private mutating func replay(_ index: Int, upTo end: Int) throws {
    while self.nodes[index].offset < end {
      if let record = self.log[self.nodes[index].offset], self.nodes[index].machine.replay(key: record.key, value: record.value) != nil {
        throw Violation.skippedRecord
      }
      self.nodes[index].offset += 1
      self.nodes[index].decision = nil
    }
  }

  private mutating func check(_ index: Int) throws {
    try self.replay(index, upTo: self.log.count)
    try self.checker.check(&self.nodes[index].machine)
  }

  /// Cleans a prefix of the log. A tombstone stays until every machine that has started has read it.
  private mutating func compact() {
    let horizon = self.nodes.map(\.offset).filter { $0 > 0 }.min() ?? self.log.count
    var seen: Set<[UInt8]> = []
    for offset in self.log.indices.dropLast(self.pick(3)).reversed() {
      guard let record = self.log[offset] else { continue }
      if !seen.insert(record.key).inserted || record.value == nil && offset < horizon { self.log[offset] = nil }
    }
  }
}
