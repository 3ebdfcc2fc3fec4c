import ArgumentParser
import CommandSupport
import JSON
import KafkaClient

/// Rows that print as a table or as a JSON array of objects, and the errors of the items that have no row.
package struct ResultTable {
  private let keys: [String]
  private let columnCount: Int
  private var rows: [[JSONValue]] = []
  package var errors: [KafkaError] = []

  /// The key `usableBytes` has the title USABLE and prints with a unit. `startOffset` has the title START-OFFSET.
  package init(_ keys: [String], jsonOnly: [String] = []) { (self.keys, self.columnCount) = (keys + jsonOnly, keys.count) }

  package mutating func add(_ row: [JSONValue]) { self.rows.append(row) }

  package mutating func add(_ partition: TopicPartition, _ rest: [JSONValue]) {
    self.add([.string(partition.topic), .integer(Int64(partition.partition))] + rest)
  }

  /// Empty without rows.
  package var lines: [String] {
    let keys = self.keys.prefix(self.columnCount)
    let titles = keys.map { key in key.dropLast(key.hasSuffix("Bytes") ? 5 : 0).map { $0.isUppercase ? "-\($0)" : $0.uppercased() }.joined()
    }
    var table = TextTable(titles.map { ($0, .left) })
    for row in self.rows { table.add(zip(keys, row).map { Self.text($1, isSize: $0.hasSuffix("Bytes")) }) }
    return self.rows.isEmpty ? [] : table.lines
  }

  package func print(json: Bool) {
    if json { return Listing.print(.array(self.rows.map { .object(Array(zip(self.keys, $0))) })) }
    var output = StandardOutput()
    for line in self.lines { output.line(line) }
  }

  /// Prints the rows and the errors, and fails the command if there is an error.
  package func finish(json: Bool) throws {
    self.print(json: json)
    for error in self.errors { StandardError.line("Error: \(TerminalText.escaped("\(error)"))") }
    if !self.errors.isEmpty { throw ExitCode.failure }
  }

  private static func text(_ value: JSONValue, isSize: Bool) -> String {
    switch value {
    case .null: "-"
    case .string(let text): TerminalText.escaped(text)
    case .integer(let count) where isSize: Readable.bytes(count)
    default: value.text
    }
  }
}

extension JSONValue {
  /// Null for the protocol's -1.
  package static func nonNegative(_ value: Int64?) -> JSONValue { value.flatMap { $0 < 0 ? nil : .integer($0) } ?? .null }
}
