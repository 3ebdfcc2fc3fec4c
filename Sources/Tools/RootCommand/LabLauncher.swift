import ArgumentParser
import CommandSupport

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// Runs `apus sim` and `apus elections` in the `apus-lab` executable.
enum LabLauncher {
  static func handles(_ arguments: [String]) -> Bool {
    guard let name = arguments.first(where: { $0 != "help" }) else { return false }
    return name == SimEntry.configuration.commandName || name == ElectionsEntry.configuration.commandName
  }

  /// Replaces this process, so that signals and the exit code need no forwarding. Returns only on failure.
  static func exec(_ arguments: [String]) -> CommandFailure {
    guard let executable = realpath("/proc/self/exe", nil) ?? realpath(CommandLine.arguments[0], nil) else {
      return CommandFailure("cannot locate the apus executable: \(SystemFailure(number: errno))")
    }
    defer { free(executable) }
    let directory: [Substring] = String(cString: executable).split(separator: "/").dropLast()
    let installed: [Substring] = directory.dropLast() + ["libexec", "apus"]
    let candidates: [String] = [directory, installed].map { "/" + ($0 + ["apus-lab"]).joined(separator: "/") }
    guard let path = candidates.first(where: { access($0, F_OK) == 0 }) else {
      return CommandFailure("this command needs apus-lab, which is not at \(candidates.joined(separator: " or ")); `make build` builds it")
    }
    // The signal mask survives exec, and the concurrency runtime blocks most signals on its threads.
    var noSignals = sigset_t()
    sigemptyset(&noSignals)
    pthread_sigmask(SIG_SETMASK, &noSignals, nil)
    let words: [String] = [path] + arguments
    let argv: [UnsafeMutablePointer<CChar>?] = words.map { strdup($0) }
    execv(path, argv + [nil])
    return CommandFailure("cannot run \(path): \(SystemFailure(number: errno))")
  }
}

/// Lists `sim` in the help and the shell completions.
struct SimEntry: ParsableCommand {
  static let configuration: CommandConfiguration = .init(commandName: "sim", abstract: LabAbstracts.sim)
}

/// Lists `elections` in the help and the shell completions.
struct ElectionsEntry: ParsableCommand {
  static let configuration: CommandConfiguration = .init(commandName: "elections", abstract: LabAbstracts.elections)
}
