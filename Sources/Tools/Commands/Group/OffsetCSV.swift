import CommandSupport
import KafkaClient

/// The reset plan of kafka-consumer-groups.sh: rows of `topic,partition,offset`, or `group,topic,partition,offset` for several groups.
enum OffsetCSV {
  private static let columns: [String] = ["group", "topic", "partition", "offset"]

  /// Topic names never need quotes.
  static func line(_ partition: TopicPartition, _ offset: Int64) -> String { "\(partition.topic),\(partition.partition),\(offset)" }

  /// The offsets of `group`. An optional header gives the order of the columns.
  static func read(_ path: String, group: String) throws(CommandFailure) -> [TopicPartition: Int64] {
    var rows = try self.rows(try TextFile.read(path), path: path)
    var names = rows.first?.fields.map { $0.lowercased() } ?? []
    if self.columns.dropFirst().allSatisfy(names.contains), Set(names).count == names.count {
      // Ignoring a column such as "group id" would apply other groups' offsets.
      if let unknown = names.first(where: { !self.columns.contains($0) }) {
        throw CommandFailure("\(path): unknown column '\(unknown)'; expected \(self.columns.joined(separator: ", "))")
      }
      rows.removeFirst()
    } else {
      names = self.columns.suffix(names.count == 4 ? 4 : 3)
    }
    var offsets: [TopicPartition: Int64] = [:]
    for (line, fields) in rows {
      func invalid(_ reason: String) -> CommandFailure { CommandFailure("\(path): line \(line): \(reason)") }
      func field(_ name: String) -> String { names.firstIndex(of: name).map { fields[$0] } ?? "" }
      guard fields.count == names.count, !field("topic").isEmpty else { throw invalid("expected \(names.joined(separator: ","))") }
      guard let number = Int32(field("partition")), number >= 0 else { throw invalid("'\(field("partition"))' is not a partition number") }
      guard let offset = Int64(field("offset")), offset >= 0 else { throw invalid("'\(field("offset"))' is not an offset in plain digits") }
      if names.contains("group"), !field("group").utf8.elementsEqual(group.utf8) { continue }
      let partition = TopicPartition(topic: field("topic"), partition: number)
      if let earlier = offsets.updateValue(offset, forKey: partition), earlier != offset {
        throw invalid("\(partition) already has the offset \(earlier)")
      }
    }
    if offsets.isEmpty { throw CommandFailure("\(path) has no offsets for group \(group)") }
    return offsets
  }

  /// Splits RFC 4180 text, without blank rows, empty fields at the end of a row, or spaces around a field.
  private static func rows(_ text: String, path: String) throws(CommandFailure) -> [(line: Int, fields: [String])] {
    // A row starts with a group id, which may contain any separator, and ends with numbers.
    let separator = text.last { $0 == "," || $0 == ";" } ?? "\t"
    var rows: [(line: Int, fields: [String])] = []
    var (fields, field, spaces, line, firstLine) = ([String](), "", "", 1, 1)
    var (isQuoted, previous) = (false, Character(" "))
    for character in text + "\n" {
      defer { previous = character }
      if character.isNewline { line += 1 }
      if character == "\"" {
        if !isQuoted, previous == "\"" { field.append(character) }
        isQuoted.toggle()
      } else if !isQuoted, character == separator || character.isNewline {
        fields.append(field)
        (field, spaces) = ("", "")
        guard character.isNewline else { continue }
        while fields.last == "" { fields.removeLast() }
        if !fields.isEmpty { rows.append((firstLine, fields)) }
        (fields, firstLine) = ([], line)
      } else if !isQuoted, character.isWhitespace || character == "\u{FEFF}" {
        if !field.isEmpty { spaces.append(character) }
      } else {
        field += spaces + String(character)
        spaces = ""
      }
    }
    if isQuoted { throw CommandFailure("\(path): line \(firstLine): a quote is not closed") }
    return rows
  }
}
