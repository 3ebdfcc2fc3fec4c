import Base
import Model

/// Kafka's checkpoint files: a line with the version (0), a line with the number of entries, then one entry per line. Behind the last entry
/// stands a `BlankChecksum`.
public enum CheckpointText {
  /// The entries as words, or nil if the text is not a checkpoint of version 0 whose every row has `columnCount` words.
  public static func rows(of text: String, columnCount: Int) -> [[Substring]]? {
    guard let lines = BlankChecksum.checked(text)?.fields(separatedBy: "\n", omittingEmpty: false) else { return nil }
    guard lines.count >= 2, lines[0] == "0", let count = Int(lines[1]), count == lines.count - 2 else { return nil }
    var rows: [[Substring]] = []
    rows.reserveCapacity(count)
    for line in lines[2...] {
      let words = line.fields(separatedBy: " ")
      guard words.count == columnCount else { return nil }
      rows.append(words)
    }
    return rows
  }

  /// - Parameter rows: each with the spaces between its words.
  public static func text(of rows: [String]) -> String {
    let text = "0\n\(rows.count)" + rows.map { "\n" + $0 }.joined()
    // Any change to a file without entries shows by itself.
    return (rows.isEmpty ? text : BlankChecksum.appended(to: text)) + "\n"
  }

  /// The text of `recovery-point-offset-checkpoint`, `log-start-offset-checkpoint` or `replication-offset-checkpoint`:
  /// `topic partition offset` per line, in the order of the partitions.
  public static func text(of offsets: [TopicPartition: Offset]) -> String {
    self.text(of: offsets.sorted { $0.key < $1.key }.map { "\($0.topic) \($0.partition) \($1)" })
  }

  /// Parses such a file; nil if any of it is not as it should be.
  public static func offsets(of text: String) -> [TopicPartition: Offset]? {
    guard let rows = self.rows(of: text, columnCount: 3) else { return nil }
    var offsets: [TopicPartition: Offset] = [:]
    for row in rows {
      guard let partition = Int32(row[1]), let offset = Int64(row[2]), partition >= 0, offset >= 0 else { return nil }
      offsets[TopicPartition(String(row[0]), PartitionID(partition))] = Offset(offset)
    }
    return offsets
  }
}
