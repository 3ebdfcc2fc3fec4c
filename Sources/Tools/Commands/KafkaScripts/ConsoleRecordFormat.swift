import ClusterAdmin
import CommandSupport
import KafkaClient

/// How `kafka-console-consumer` prints a record, as Kafka's DefaultMessageFormatter does.
struct ConsoleRecordFormat: Sendable {
  /// In the order of the output.
  private enum Column: String, CaseIterable { case timestamp, partition, offset, delivery, epoch, headers, key, value }

  /// Kafka's deserializers for text and numbers.
  private enum Deserializer: String, CaseIterable {
    case string = "String"
    case uuid = "UUID"
    case short = "Short"
    case integer = "Integer"
    case long = "Long"
    case float = "Float"
    case double = "Double"

    var className: String { "org.apache.kafka.common.serialization.\(self.rawValue)Deserializer" }

    func text(of bytes: UnsafeRawBufferPointer) throws(CommandFailure) -> String {
      func bits(_ count: Int) throws(CommandFailure) -> UInt64 {
        if bytes.count != count { throw CommandFailure("Size of data received by \(self.rawValue)Deserializer is not \(count)") }
        return bytes.reduce(0) { $0 << 8 | UInt64($1) }
      }
      switch self {
      case .string, .uuid: return String(decoding: bytes, as: UTF8.self)
      case .short: return String(Int16(truncatingIfNeeded: try bits(2)))
      case .integer: return String(Int32(truncatingIfNeeded: try bits(4)))
      case .long: return String(Int64(truncatingIfNeeded: try bits(8)))
      case .float: return KafkaScripts.javaText(Float(bitPattern: UInt32(try bits(4))))
      case .double: return KafkaScripts.javaText(Double(bitPattern: try bits(8)))
      }
    }
  }

  private var columns: [Column] = []
  private var deserializers: [Column: Deserializer] = [:]
  private let keySeparator: String
  private let lineSeparator: String
  private let headersSeparator: String
  private let nullLiteral: String

  init(_ arguments: ScriptArguments) throws {
    let properties = try ScriptProperties(arguments, file: "formatter-config", pairs: "formatter-property")
    let values = properties.values
    (self.keySeparator, self.lineSeparator) = (values["key.separator"] ?? "\t", values["line.separator"] ?? "\n")
    (self.headersSeparator, self.nullLiteral) = (values["headers.separator"] ?? ",", values["null.literal"] ?? "null")
    let formatter = try arguments.value("formatter") ?? ".DefaultMessageFormatter"
    if formatter.hasSuffix(".NoOpMessageFormatter") { return }
    guard formatter.hasSuffix(".DefaultMessageFormatter") else {
      throw ScriptArguments.UsageError("--formatter \(formatter) is not supported: this image has no Java")
    }
    self.columns = Column.allCases.filter { properties.flag("print.\($0.rawValue)") ?? ($0 == .value) }
    for column in [Column.headers, .key, .value] {
      let option = try arguments.value("\(column.rawValue)-deserializer")
      guard let name = option ?? properties["\(column.rawValue).deserializer"] else { continue }
      guard let deserializer = Deserializer.allCases.first(where: { $0.className == name }) else {
        let known = Deserializer.allCases.map { $0.rawValue }.joined(separator: ", ")
        throw ScriptArguments.UsageError("\(name) is not supported; this image has Kafka's deserializers for \(known)")
      }
      self.deserializers[column] = deserializer
    }
  }

  /// Appends nothing if the record cannot be deserialized.
  func append(_ record: StoredRecord, to output: inout [UInt8]) throws(CommandFailure) {
    let start = output.count
    do throws(CommandFailure) {
      for column in self.columns {
        try self.append(column, of: record, to: &output)
        output += (column == self.columns.last ? self.lineSeparator : self.keySeparator).utf8
      }
    } catch {
      output.removeSubrange(start...)
      throw CommandFailure("\(record.partition) at offset \(record.offset): \(error)")
    }
  }

  private func append(_ column: Column, of record: StoredRecord, to output: inout [UInt8]) throws(CommandFailure) {
    switch column {
    case .timestamp: output += "\(record.isLogAppendTime ? "LogAppendTime" : "CreateTime"):\(record.timestamp)".utf8
    case .partition: output += "Partition:\(record.partition.partition)".utf8
    case .offset: output += "Offset:\(record.offset)".utf8
    // Kafka's consumer passes neither of these two to its formatter.
    case .delivery: output += "Delivery:NOT_PRESENT".utf8
    case .epoch: output += "Epoch:NOT_PRESENT".utf8
    case .key: try self.append(record.key, as: column, to: &output)
    case .value: try self.append(record.value, as: column, to: &output)
    case .headers:
      var headers: [(name: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer?)] = []
      record.forEachHeader { headers.append(($0, $1)) }
      if headers.isEmpty { output += "NO_HEADERS".utf8 }
      for (index, header) in headers.enumerated() {
        if index > 0 { output += self.headersSeparator.utf8 }
        TerminalText.appendData(header.name, to: &output)
        output += ":".utf8
        try self.append(header.value, as: column, to: &output)
      }
    }
  }

  private func append(_ bytes: UnsafeRawBufferPointer?, as column: Column, to output: inout [UInt8]) throws(CommandFailure) {
    guard let bytes else {
      output += self.nullLiteral.utf8
      return
    }
    guard var text = try self.deserializers[column]?.text(of: bytes) else { return TerminalText.appendData(bytes, to: &output) }
    text.withUTF8 { TerminalText.appendData(UnsafeRawBufferPointer($0), to: &output) }
  }
}
