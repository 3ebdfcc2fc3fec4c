import ClusterAdmin
import CommandSupport
import JSON

/// Prints the results of commands that list things.
enum Listing {
  /// An empty table prints nothing.
  static func print(_ titles: [String], _ rows: [[String]]) {
    var table = TextTable(titles.map { ($0, .left) })
    for row in rows { table.add(row) }
    var output = StandardOutput()
    if !rows.isEmpty { for line in table.lines { output.line(line) } }
  }

  static func print(_ report: some TableReport, json: Bool) {
    var output = StandardOutput()
    for line in json ? [report.json.text] : report.lines { output.line(line) }
    output.flush()
    for warning in report.warnings { StandardError.line("Warning: \(warning)") }
  }

  static func print(_ value: JSONValue) {
    var output = StandardOutput()
    output.line(value.text)
  }
}
