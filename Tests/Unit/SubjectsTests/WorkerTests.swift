import Schemas
import Synchronization
import Testing

@testable import SchemaRegistry
@testable import Subjects

struct WorkerTests {
  @Test func theMemoForgetsOldResponses() throws {
    let response = [UInt8](repeating: 0, count: 1 << 20)
    let memo = WorkerMemo { _ in response }
    for request in UInt8(0)..<100 { _ = try memo.respond(to: [request]) }
    let known = (UInt8(0)..<100).filter { request in memo.withKnownResponses { (try? $0([request])) != nil } == true }
    #expect((16...32).contains(known.count) && known.last == 99)
  }

  /// The worker fails at each query in turn, while a serializer sends a registered schema with its reference inlined.
  @Test(arguments: ["POST /subjects/outer", "POST /subjects/outer/versions"]) func aFaultIsNeverTakenForANewSchema(_ line: String) {
    func outer(_ type: String) -> String { #"{"type":"record","name":"O","fields":[{"name":"f","type":\#(type)}]}"# }
    var machine = RegistryMachine(md5: digest)
    for (subject, text) in [("R", body(avro(1))), ("outer", body(outer(#""R""#), references("R")))] {
      let decision = machine.decide(request("POST /subjects/\(subject)/versions", text)) { _ in true }
      for record in decision.records { machine.replay(key: record.key, value: record.value) }
    }
    var statuses = Set<Int>()
    for failing in 0..<6 {
      let count = Atomic(0)
      machine.reader = SchemaReader { query throws(SchemaError) in
        if count.add(1, ordering: .relaxed).oldValue == failing { throw SchemaError("it crashed", isFault: true) }
        return try SchemaService.inThisProcess(query)
      }
      let decision = machine.decide(request(line, body(outer(avro(1))))) { _ in true }
      #expect(decision.records.isEmpty)
      statuses.insert(decision.status)
    }
    #expect(statuses == [200, 500])
  }
}
