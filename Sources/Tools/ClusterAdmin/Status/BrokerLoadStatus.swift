import CommandSupport
import JSON
import KafkaClient
import Metadata
import Wire

/// A broker's latest load report and its leader restrictions, as the active controller knows them.
struct BrokerLoadStatus {
  let report: ListPartitionReassignmentsResponse.BrokerLoad

  static func byBroker(_ admin: KafkaAdmin) async throws(KafkaError) -> [Int32: Self] {
    var loads: [Int32: Self] = [:]
    for report in try await admin.brokerLoads() { loads[report.brokerId] = Self(report: report) }
    return loads
  }

  var isInMaintenance: Bool { self.report.inMaintenance }
  var unreachableFrom: [Int32] { self.report.unreachableFrom }
  var demotion: MoveCause? {
    MoveCause(broker: self.report.brokerId, signal: self.report.signal, measured: self.report.measured, reference: self.report.reference)
  }
  /// Why the broker should not lead, in one word.
  var restriction: String? {
    self.isInMaintenance ? "maintenance" : self.report.signal != 0 ? "demoted" : self.unreachableFrom.isEmpty ? nil : "unreachable"
  }
  var hasReport: Bool { self.report.reportAgeMs >= 0 }

  static let titles: [String] = ["IN/S", "OUT/S", "REQUESTS/S", "SYNC", "REQUEST", "REPLICATION"]

  var cells: [String] {
    let report = self.report
    let bytes = [report.bytesInPerSec, report.bytesOutPerSec].map { $0 < 0 ? "-" : Readable.bytes($0) }
    let latencies = [report.syncMicros, report.requestMicros, report.replicationMicros].map { (micros: Int64) in
      micros < 0 ? "-" : "\(micros / 1000).\(micros / 100 % 10) ms"
    }
    return bytes + [report.requestsPerSec < 0 ? "-" : Readable.count(Int(report.requestsPerSec))] + latencies
  }

  var json: JSONValue {
    let report = self.report
    let values: [(String, Int64)] = [
      ("ageMs", report.reportAgeMs), ("bytesInPerSecond", report.bytesInPerSec), ("bytesOutPerSecond", report.bytesOutPerSec),
      ("requestsPerSecond", report.requestsPerSec), ("syncMicros", report.syncMicros), ("requestMicros", report.requestMicros),
      ("replicationMicros", report.replicationMicros),
    ]
    return self.hasReport ? .object(values.map { ($0, $1 < 0 ? .null : .integer($1)) }) : .null
  }
}
