import Synchronization

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#elseif canImport(Darwin)
  import Darwin
#endif

/// SIGTERM and SIGINT: the first asks the node to stop. After that a SIGTERM changes nothing, for supervisors send several, and a
/// SIGINT ends the process where it is if it comes a second or more after the first signal: somebody at a keyboard has waited.
///
/// Handlers rather than a blocked signal and `sigwait`, because threads that the runtime started before could not be told to block it.
package struct StopSignals {
  /// What the handler may touch: its parts are written before it is installed, and each is one atomic operation.
  private enum Handler {
    static let writeEnd = Atomic<CInt>(-1)
    /// When the first signal came, in seconds of the monotonic clock and never 0; 0 before.
    static let firstSecond = Atomic<Int>(0)

    /// One bit for each ignored signal that waits in the pipe, so that a flood of them cannot fill it.
    static let pendingIgnored: Atomic<Int> = Atomic(0)

    static func now() -> Int {
      var time = timespec()
      clock_gettime(CLOCK_MONOTONIC, &time)
      return Int(time.tv_sec) + 1
    }
  }

  private let readEnd: CInt

  /// From now on the signals wait to be taken. A peer's closed connection, which raises SIGPIPE, is no reason to end either.
  package static func install() -> StopSignals {
    var ends: [CInt] = [-1, -1]
    precondition(pipe(&ends) == 0, "no pipe for signals: error \(errno)")
    Handler.writeEnd.store(ends[1], ordering: .sequentiallyConsistent)
    Handler.firstSecond.store(0, ordering: .sequentiallyConsistent)
    for number in [SIGTERM, SIGINT] {
      signal(number) { number in
        let now = Handler.now()
        let first = Handler.firstSecond.compareExchange(expected: 0, desired: now, ordering: .sequentiallyConsistent)
        if !first.exchanged {
          // Whole seconds: a difference of 2 is more than one.
          if number == SIGINT, now - first.original >= 2 { _exit(130) }
          return
        }
        var byte = UInt8(truncatingIfNeeded: number)
        _ = write(Handler.writeEnd.load(ordering: .sequentiallyConsistent), &byte, 1)
      }
    }
    signal(SIGPIPE, SIG_IGN)
    return StopSignals(readEnd: ends[0])
  }

  /// Treats SIGHUP, which a lost terminal sends, as SIGTERM. Under `nohup` it stays ignored.
  package static func includeHangup() {
    if let previous = signal(SIGHUP, { _ in raise(SIGTERM) }) { signal(SIGHUP, previous) }
  }

  /// Signals that end a process by default, although their senders rarely mean that: a closed terminal, a reload or log rotation
  /// script, or a request for a Java thread dump.
  private static let ignoredNames: [CInt: String] = [SIGHUP: "SIGHUP", SIGQUIT: "SIGQUIT", SIGUSR1: "SIGUSR1", SIGUSR2: "SIGUSR2"]

  /// For a server: only SIGTERM and SIGINT stop the process. `wait` reports the other signals that people send.
  package func ignoreOthers() {
    for number in Self.ignoredNames.keys {
      signal(number) { number in
        let bit = 1 << Int(number)
        guard Handler.pendingIgnored.bitwiseOr(bit, ordering: .sequentiallyConsistent).oldValue & bit == 0 else { return }
        var byte = UInt8(truncatingIfNeeded: number)
        _ = write(Handler.writeEnd.load(ordering: .sequentiallyConsistent), &byte, 1)
      }
    }
    // A background job that logs to its terminal must not be suspended. A write beyond `ulimit -f` fails as any disk error does.
    for number in [SIGTTOU, SIGXFSZ] { signal(number, SIG_IGN) }
  }

  /// Waits for the first signal and returns its name, or for `wake` and returns nil. Blocks.
  ///
  /// - Parameter onIgnored: receives the names of the signals that `ignoreOthers` covers.
  package func wait(onIgnored: (String) -> Void = { _ in }) -> String? {
    var byte: UInt8 = 0
    while true {
      while read(self.readEnd, &byte, 1) != 1 {}
      guard let name = Self.ignoredNames[CInt(byte)] else { break }
      Handler.pendingIgnored.bitwiseAnd(~(1 << Int(byte)), ordering: .sequentiallyConsistent)
      onIgnored(name)
    }
    if byte == 0 { return nil }
    return CInt(byte) == SIGTERM ? "SIGTERM" : "SIGINT"
  }

  /// Ends a `wait`: the process itself has something to see to. From any thread.
  package static func wake() {
    var byte: UInt8 = 0
    while write(Handler.writeEnd.load(ordering: .sequentiallyConsistent), &byte, 1) == -1, errno == EINTR {}
  }
}
