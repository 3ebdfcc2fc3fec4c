import ArgumentParser

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// The `--yes` flag of a destructive command, and the question that it skips.
package struct Confirmation: ParsableArguments {
  @Flag(name: .shortAndLong, help: "Do not ask for confirmation. The question is asked only at a terminal.") package var yes: Bool = false

  package init() {}

  /// False in scripts: a question needs a terminal on both standard input and standard error.
  package var isNeeded: Bool { !self.yes && isatty(0) == 1 && StandardError.isTerminal && !Self.isInScript }

  /// A script shares its terminal with its commands. An interactive shell, unlike a script, gives each command its own process group.
  private static var isInScript: Bool { tcgetpgrp(0) != -1 && getpgrp() != getpid() }

  /// Prints `details`, one per line, and the question. Throws unless the answer is yes.
  package func ask(_ question: String, details: [String] = []) throws(CommandFailure) {
    guard self.isNeeded else { return }
    for line in details { StandardError.line(TerminalText.escaped(line)) }
    StandardError.text(TerminalText.escaped(question) + " [y/N] ")
    let answer = readLine()
    if answer == nil { StandardError.line("") }
    guard ["y", "yes"].contains(answer?.lowercased().filter { !$0.isWhitespace }) else {
      throw CommandFailure("canceled; nothing was changed")
    }
  }
}
