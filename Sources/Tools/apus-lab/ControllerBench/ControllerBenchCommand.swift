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
    output.line(JSONValue.object(result + [("memory", .object([("mib", .number(try Self.peakMebibytes()))]))]).text)
  }

  /// Not from `getrusage`, whose peak includes the memory of the parent process before `exec`.
  private static func peakMebibytes() throws -> Double {
    let status = String(decoding: try Descriptor.readAll("/proc/self/status", byteCountMax: 1 << 20), as: UTF8.self)
    guard let line = status.split(separator: "\n").first(where: { $0.hasPrefix("VmHWM:") }), let kibibytes = Double(line.filter(\.isNumber))
    else { throw CommandFailure("/proc/self/status has no VmHWM") }
    return kibibytes / 1024
  }
}
