import ArgumentParser
import CommandSupport
import KafkaClient
import LoadGenerator

/// What every benchmark takes.
struct BenchOptions: ParsableArguments {
  @Option(name: .long, help: ArgumentHelp("The topic.", valueName: "name")) var topic = "apus-bench"
  @Option(name: .long, help: ArgumentHelp("Connections, spread over the partitions.", valueName: "n")) var connections = 1
  @Option(name: .long, help: ArgumentHelp("Threads that drive the connections.", valueName: "n")) var threads = 1
  @Option(name: .long, help: ArgumentHelp("Stop after this many records.", valueName: "n")) var records: Int?
  @Option(name: .long, help: ArgumentHelp("Stop after this time.", valueName: "duration")) var duration: DurationArgument?
  @Option(name: .long, help: ArgumentHelp("The broker's process id, to measure its CPU time and memory. Linux only.", valueName: "pid"))
  var brokerPid: Int?
  @Flag(name: .long, help: "Print a JSON object.") var json = false
  @OptionGroup var client: ClientOptions

  func validate() throws {
    if self.connections < 1 || self.connections > 10000 { throw ValidationError("--connections must be between 1 and 10000.") }
    if self.threads < 1 || self.threads > 256 { throw ValidationError("--threads must be between 1 and 256.") }
    if let records, records < 1 { throw ValidationError("--records must be at least 1.") }
    if let brokerPid, ProcessMeter(pid: brokerPid).read() == nil {
      throw ValidationError("--broker-pid: no process \(brokerPid) was found, or /proc cannot be read.")
    }
  }

  /// The address of each partition's leader with its id.
  ///
  /// - Parameter new: the topic to create if it is missing; nil refuses then.
  func prepare(creating new: NewTopic? = nil) async throws -> BenchTarget {
    try await ClusterCommand.withAdmin(try self.client.configuration()) { admin in
      try await BenchTarget.prepare(self.topic, creating: new, with: admin)
    }
  }

  func ranges(of target: BenchTarget) async throws -> [Int32: Range<Int64>] {
    try await ClusterCommand.withAdmin(try self.client.configuration()) { try await target.ranges($0) }
  }

  func runnerOptions() throws -> BenchRunner.Options {
    BenchRunner.Options(
      client: try self.client.configuration(), connections: self.connections, threads: self.threads, brokerPid: self.brokerPid,
      showProgress: { [duration = self.duration?.duration] in await Self.showTime(of: duration) })
  }

  /// Counts the seconds on the terminal, and no more: what the lanes do is not to be disturbed.
  private static func showTime(of duration: Duration?) async {
    guard StandardError.isTerminal else { return }
    var (line, bar) = (StatusLine(), ProgressBar("seconds"))
    for second in 0... {
      if let duration { bar.show(second, of: Int(duration / .seconds(1))) } else { line.show("measuring for \(second) s") }
      do { try await Task.sleep(for: .seconds(1)) } catch { break }
    }
    line.clear()
    bar.clear()
  }
}
