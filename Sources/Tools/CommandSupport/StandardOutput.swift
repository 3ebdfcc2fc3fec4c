#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// The process's data output: gathered, and written in large pieces. When the reader at the other end of a pipe has gone, the process
/// ends quietly, as filters do.
package struct StandardOutput: ~Copyable {
  package static let isTerminal: Bool = isatty(1) == 1
  private static let flushByteCount = 1 << 18
  private var buffer: [UInt8] = []
  private let descriptor: CInt
  private let endsProcess: Bool
  /// The reader has gone, and nothing more is written.
  package private(set) var isBroken = false

  /// - Parameter endsProcess: when the reader goes. Else `isBroken` says so.
  package init(descriptor: CInt = 1, endsProcess: Bool = true) {
    (self.descriptor, self.endsProcess) = (descriptor, endsProcess)
    self.buffer.reserveCapacity(Self.flushByteCount + 65536)
    // A broken pipe is found by the failing write instead.
    signal(SIGPIPE, SIG_IGN)
  }

  deinit { if !self.isBroken { _ = Self.write(self.buffer, to: self.descriptor, endsProcess: self.endsProcess) } }

  /// Lets `body` add bytes, then writes if much has been gathered.
  package mutating func append(_ body: (inout [UInt8]) -> Void) {
    body(&self.buffer)
    if self.buffer.count >= Self.flushByteCount { self.flush() }
  }

  /// Writes exactly one line: line breaks and control characters in `text` are escaped.
  package mutating func line(_ text: String) { self.unescaped(TerminalText.escapedLine(text)) }

  /// Writes the command's own text, which may have colors or several lines, and a newline.
  package mutating func unescaped(_ text: String) {
    self.append {
      $0.append(contentsOf: text.utf8)
      $0.append(UInt8(ascii: "\n"))
    }
  }

  package mutating func flush() {
    if !self.isBroken { self.isBroken = !Self.write(self.buffer, to: self.descriptor, endsProcess: self.endsProcess) }
    self.buffer.removeAll(keepingCapacity: true)
  }

  /// False if there is nobody to read it.
  private static func write(_ bytes: [UInt8], to descriptor: CInt, endsProcess: Bool) -> Bool {
    bytes.withUnsafeBytes { bytes in
      do throws(SystemFailure) {
        try Descriptor.writeAll(bytes, to: descriptor)
        return true
      } catch {
        if error.number == EPIPE {
          if endsProcess { exit(0) }
          return false
        }
        StandardError.line("Error: cannot write the output: \(error)")
        exit(1)
      }
    }
  }
}

/// What is meant for the person, never data.
package enum StandardError {
  package static let isTerminal = isatty(2) == 1

  package static func text(_ text: String) {
    var text = text
    // There is nobody left to tell if this fails.
    text.withUTF8 { try? Descriptor.writeAll(UnsafeRawBufferPointer($0), to: 2) }
  }

  /// Writes exactly one line: line breaks and control characters in `text` are escaped.
  package static func line(_ text: String) { Self.text(TerminalText.escaped(text) + "\n") }

  /// A line amid the work, in the place of the progress line if there is one.
  package static func notice(_ text: String) { Self.text((self.isTerminal ? "\r\u{1B}[K" : "") + TerminalText.escaped(text) + "\n") }
}

/// A line on the terminal that says how far it is. Shown only to people: nothing when stderr is a file or a pipe.
package struct ProgressLine {
  private let verb: String
  private let start = ContinuousClock.now
  private var shown: ContinuousClock.Instant
  private var shownCount = 0
  private var hasShown = false

  package init(verb: String) {
    self.verb = verb
    self.shown = self.start
  }

  /// Shows the line again if enough time has passed.
  package mutating func update(records: Int, bytes: Int) {
    guard StandardError.isTerminal else { return }
    let now = ContinuousClock.now
    let elapsed = (now - self.shown) / .seconds(1)
    guard elapsed >= 0.5 else { return }
    let rate = Double(records - self.shownCount) / elapsed
    (self.shown, self.shownCount, self.hasShown) = (now, records, true)
    StandardError.text("""
      \r\u{1B}[K\(self.verb) \(Readable.count(records)) records, \(Readable.bytes(Int64(bytes))), \
      \(Readable.count(Int(rate))) records/s
      """)
  }

  /// Replaces the line by the total.
  package func finish(records: Int, bytes: Int) {
    guard StandardError.isTerminal else { return }
    let elapsed = max((ContinuousClock.now - self.start) / .seconds(1), 1e-6)
    if self.hasShown { StandardError.text("\r\u{1B}[K") }
    StandardError.line("""
      \(self.verb) \(Readable.count(records)) records, \(Readable.bytes(Int64(bytes))) \
      in \(Readable.fixed(elapsed, 1)) s, \(Readable.count(Int(Double(records) / elapsed))) records/s
      """)
  }
}
