/// What a node's flight recorder wrote: a line that says whose it is and why it was written, and then lines of its log.
package struct Recording {
  package static let header = "# apus flight recording "
  package static let filePrefix: String = "flight-"

  package struct Line {
    /// As it stands at the front: times of one form sort as texts do.
    package var time: Substring
    package var node: String
    package var text: Substring
    package var level: Substring
  }
  package var node: String
  package var reason: String
  package var lines: [Line] = []

  /// Nil if the text is none.
  package init?(_ text: String) {
    var rest = text.split(whereSeparator: { $0 == "\n" || $0 == "\r\n" || $0 == "\r" })[...]
    guard let head = rest.popFirst(), head.hasPrefix(Self.header) else { return nil }
    let fields = head.dropFirst(Self.header.count)
    func field(_ name: String) -> Substring? { fields.firstRange(of: name + "=").map { fields[$0.upperBound...] } }
    self.node = String(field("node")?.prefix { $0 != " " } ?? "?")
    self.reason = String(field("reason") ?? "")
    for line in rest {
      let parts = line.split(separator: " ", maxSplits: 2, omittingEmptySubsequences: true)
      guard parts.count == 3 else { continue }
      self.lines.append(Line(time: parts[0], node: self.node, text: parts[2].drop { $0 == " " }, level: parts[1]))
    }
  }

  /// One story of several, in the order of time; what two recordings of one node both have is told once.
  package static func merged(_ recordings: [Recording]) -> [Line] {
    var told: Set<String> = []
    return recordings.flatMap(\.lines).enumerated()
      .sorted { ($0.element.time, $0.offset) < ($1.element.time, $1.offset) }
      .compactMap { _, line in told.insert("\(line.time) \(line.node) \(line.text)").inserted ? line : nil }
  }
}
