import CommandSupport
import JSON

/// What the doctor says of one thing.
struct Finding: Hashable {
  enum Verdict: String {
    case good, doubtful, bad

    var color: TextColor {
      switch self {
      case .good: .green
      case .doubtful: .yellow
      case .bad: .red
      }
    }
  }
  var verdict: Verdict
  /// What was looked at.
  var subject: String
  var text: String
  /// What to do about it.
  var fix: String?

  static func good(_ subject: String, _ text: String) -> Finding { Finding(verdict: .good, subject: subject, text: text) }
  static func doubtful(_ subject: String, _ text: String, fix: String) -> Finding {
    Finding(verdict: .doubtful, subject: subject, text: text, fix: fix)
  }
  static func bad(_ subject: String, _ text: String, fix: String) -> Finding {
    Finding(verdict: .bad, subject: subject, text: text, fix: fix)
  }

  var lines: [String] {
    func padded(_ text: String, _ width: Int) -> String { text + String(repeating: " ", count: max(0, width - text.count)) }
    let detail = TerminalText.escaped("\(padded(self.subject, 14))  \(self.text)")
    let first = "\(self.verdict.color(padded(self.verdict.rawValue, 8)))  \(detail)"
    return [first] + (self.fix.map { [String(repeating: " ", count: 26) + "→ " + TerminalText.escaped($0)] } ?? [])
  }

  var json: JSONValue {
    .object([
      ("verdict", .string(self.verdict.rawValue)), ("subject", .string(self.subject)), ("text", .string(self.text)),
      ("fix", self.fix.map(JSONValue.string) ?? .null),
    ])
  }
}
