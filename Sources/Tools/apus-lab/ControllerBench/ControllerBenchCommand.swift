import ArgumentParser
import CommandSupport
import JSON

/// `apus-lab controller-bench`, which `make bench-controller` runs once per size.
struct ControllerBenchCommand: ParsableCommand {
  static let configuration: CommandConfiguration = .init(
    commandName: "controller-bench", abstract: "Time the controller core with 100 brokers and print JSON.", shouldDisplay: false)

  @Option(help: "The number of partitions.") var partitions: Int = 100_000

  func validate() throws {
    if !(1_000...10_000_000).contains(self.partitions) { throw ValidationError("--partitions must be between 1000 and 10000000.") }
  }

  func run() throws {
    var bench = try ControllerBench()
    let result = try bench.run(partitions: self.partitions)
    var output = StandardOutput()
    output.line(result.text)
  }
}
