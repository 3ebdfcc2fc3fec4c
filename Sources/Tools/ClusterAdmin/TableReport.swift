import JSON

/// A report that a command prints as a table or as JSON, and that the console serves as the same JSON.
package protocol TableReport {
  var json: JSONValue { get }
  var lines: [String] { get }
  /// What it lacks, and why.
  var warnings: [String] { get }
}
