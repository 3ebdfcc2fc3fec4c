#if APUS_MUTANTS
  import Foundation

  /// Runs one mutant in a child process, so that a trap ends only that process. The child prints `begin SEED` before each seed, and then
  /// its result. It shares standard error, where the runtime explains a trap.
  enum MutantWorker {
    enum Outcome {
      case finished(output: String, isFound: Bool)
      /// The seed is nil if the child ended before its first one.
      case crashed(seed: UInt64?, cause: String)
    }

    static let seedPrefix: String = "begin "

    /// Unlike a trap, this leaves no core file.
    static func crash() { kill(getpid(), SIGKILL) }

    /// Blocks until the child has ended.
    static func run(_ mutant: String, json: Bool, crashes: Bool) throws -> Outcome {
      let (child, pipe) = (Process(), Pipe())
      child.executableURL = URL(filePath: SimSweep.executable)
      child.arguments = ["sim", "mutants", "--worker", mutant] + (json ? ["--json"] : []) + (crashes ? ["--crash-in", mutant] : [])
      child.standardOutput = pipe
      try child.run()
      let lines = String(decoding: try pipe.fileHandleForReading.readToEnd() ?? Data(), as: UTF8.self).components(separatedBy: "\n")
      child.waitUntilExit()
      let begun = lines.prefix { $0.hasPrefix(Self.seedPrefix) }
      let output = lines.dropFirst(begun.count).joined(separator: "\n")
      let (didExit, status) = (child.terminationReason == .exit, child.terminationStatus)
      if didExit, !output.isEmpty { return .finished(output: output, isFound: status == 0) }
      let seed = begun.last.flatMap { UInt64($0.dropFirst(Self.seedPrefix.count)) }
      return .crashed(seed: seed, cause: didExit ? "exit code \(status)" : "signal \(status)")
    }
  }
#endif
