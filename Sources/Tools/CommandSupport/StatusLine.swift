/// One line on the terminal that is written over. Nothing is shown when stderr is a file or a pipe.
package struct StatusLine {
  private var isShown = false

  package init() {}

  package mutating func show(_ text: String) {
    guard StandardError.isTerminal else { return }
    StandardError.text("\r\u{1B}[K" + TerminalText.escaped(text))
    self.isShown = true
  }

  package mutating func clear() {
    if self.isShown { StandardError.text("\r\u{1B}[K") }
    self.isShown = false
  }
}

/// How far work is whose end is known, as a bar on the terminal with the time that is left.
package struct ProgressBar {
  private static let width = 24
  private let unit: String
  private let start = ContinuousClock.now
  private var line = StatusLine()
  private var shownAt: ContinuousClock.Instant?

  /// - Parameter unit: what is counted, in the plural.
  package init(_ unit: String) { self.unit = unit }

  /// Shows the bar again if enough time has passed.
  package mutating func show(_ done: Int, of total: Int) {
    guard StandardError.isTerminal else { return }
    let now = ContinuousClock.now
    if let shownAt, now - shownAt < .milliseconds(200) { return }
    self.shownAt = now
    self.line.show(Self.text(done, of: total, self.unit, elapsed: now - self.start))
  }

  /// Takes the bar away, before anything else is printed.
  package mutating func clear() {
    self.line.clear()
    self.shownAt = nil
  }

  package static func text(_ done: Int, of total: Int, _ unit: String, elapsed: Duration) -> String {
    let share = total > 0 ? min(max(Double(done) / Double(total), 0), 1) : 0
    let filled = Int(share * Double(Self.width))
    let bar = String(repeating: "#", count: filled) + String(repeating: ".", count: Self.width - filled)
    var text = "[\(bar)] \(Readable.count(done)) of \(Readable.count(total)) \(unit)"
    // The first moments say little of the rest.
    if elapsed > .seconds(1), share > 0, share < 1 { text += ", \(Self.rounded(elapsed * ((1 - share) / share))) left" }
    return text
  }

  private static func rounded(_ time: Duration) -> String {
    let seconds = Int((time / .seconds(1)).rounded(.up))
    return seconds < 100 ? "\(seconds) s" : seconds < 6000 ? "\((seconds + 30) / 60) min" : "\((seconds + 1800) / 3600) h"
  }
}
