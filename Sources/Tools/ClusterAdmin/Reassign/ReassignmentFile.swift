import CommandSupport
import JSON
import KafkaClient

/// Assignments as `kafka-reassign-partitions.sh` reads and writes them, so that files of the one can be given to the other:
/// `{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,2,3],"log_dirs":["any","any","any"]}]}`.
package struct ReassignmentFile: Equatable {
  struct Failure: Error, CustomStringConvertible {
    var description: String
    init(_ description: String) { self.description = description }
  }

  package var assignments: [TopicPartition: [Int32]]

  package init(_ assignments: [TopicPartition: [Int32]]) { self.assignments = assignments }

  init(parsing bytes: [UInt8]) throws(Failure) {
    let value: JSONValue
    do throws(JSONParser.Failure) {
      value = try JSONParser.parse(TextFile.decode(bytes))
    } catch { throw Failure("the plan is not JSON: \(error)") }
    guard case .object = value else { throw Failure("the plan is not a JSON object") }
    switch value["version"] {
    case .integer(1)?, nil: break
    case let other?: throw Failure("unsupported plan version \(other.text); expected 1")
    }
    guard case .array(let partitions)? = value["partitions"] else { throw Failure("the plan has no array \"partitions\"") }
    self.assignments = [:]
    for (index, partition) in partitions.enumerated() {
      let (id, replicas) = try Self.partition(partition, "partitions[\(index)]")
      guard self.assignments.updateValue(replicas, forKey: id) == nil else { throw Failure("\(id) is listed twice") }
    }
  }

  private static func partition(_ value: JSONValue, _ place: String) throws(Failure) -> (TopicPartition, [Int32]) {
    guard case .string(let topic)? = value["topic"], !topic.isEmpty else { throw Failure("\(place) has no topic") }
    guard case .integer(let number)? = value["partition"], let partition = Int32(exactly: number), partition >= 0 else {
      throw Failure("\(place) has no partition number")
    }
    guard case .array(let values)? = value["replicas"], !values.isEmpty else { throw Failure("\(place) has no replicas") }
    var replicas: [Int32] = []
    for value in values {
      guard case .integer(let number) = value, let replica = Int32(exactly: number), replica >= 0 else {
        throw Failure("\(place) has an invalid broker ID: \(value.text)")
      }
      if replicas.contains(replica) { throw Failure("\(place) has broker \(replica) twice") }
      replicas.append(replica)
    }
    if case .array(let directories)? = value["log_dirs"], directories.contains(where: { $0 != .string("any") }) {
      throw Failure("\(place) specifies a log directory: only \"any\" is supported")
    }
    return (TopicPartition(topic: topic, partition: partition), replicas)
  }

  package var json: JSONValue {
    .object([
      ("version", .integer(1)),
      ("partitions", .array(self.assignments.sorted { $0.key < $1.key }.map { id, replicas in
        .object([
          ("topic", .string(id.topic)), ("partition", .integer(Int64(id.partition))), ("replicas", ClusterText.json(replicas)),
          ("log_dirs", .array(replicas.map { _ in .string("any") })),
        ])
      })),
    ])
  }

  // MARK: Files

  private static let byteCountMax = 64 << 20

  /// - Parameter path: `-` is the standard input.
  package static func read(_ path: String) throws(CommandFailure) -> ReassignmentFile {
    do {
      let name = path == "-" ? "/dev/stdin" : path
      return try ReassignmentFile(parsing: try Descriptor.readAll(name, byteCountMax: Self.byteCountMax))
    } catch { throw CommandFailure("\(path == "-" ? "the standard input" : path): \(error)") }
  }

  package func write(_ path: String) throws(CommandFailure) {
    do throws(SystemFailure) { try Descriptor.create(path, Array((self.json.text + "\n").utf8)) } catch {
      throw CommandFailure("\(path) cannot be written: \(error)")
    }
  }
}
