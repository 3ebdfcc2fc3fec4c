import Base
import Foundation
import FuzzTargets
import Testing

/// Runs each fuzzer's seeds, and the same mutations of them every time, without libFuzzer.
/// It is serialized because the login targets block their thread.
@Suite(.serialized) struct FuzzReplayTests {
  /// A target fails by trapping. Its input then remains in the temporary directory, as `apus-fuzz-TARGET-PID`.
  @Test(arguments: FuzzTarget.allCases) func seedsAndTheirMutations(target: FuzzTarget) throws {
    let seeds: [[UInt8]] = try target.seeds()
    try #require(!seeds.isEmpty, "add a file to Tests/Fuzz/Seeds/\(target.rawValue)")
    let name: String = "apus-fuzz-\(target.rawValue)-\(ProcessInfo.processInfo.processIdentifier)"
    let url: URL = FileManager.default.temporaryDirectory.appending(path: name)
    try Data().write(to: url)
    defer { try? FileManager.default.removeItem(at: url) }
    let file: FileHandle = try FileHandle(forWritingTo: url)
    // There are many key stores, and opening one takes thousands of hash rounds.
    let mutationCount: Int = target == .keystore ? 20 : 300
    for seed in seeds {
      var generator: SeededGenerator = SeededGenerator(seed: UInt64(seed.count))
      for input in [seed] + (0..<mutationCount).map({ _ in Self.mutated(seed, using: &generator) }) {
        try file.seek(toOffset: 0)
        try file.write(contentsOf: input)
        try file.truncate(atOffset: UInt64(input.count))
        input.withUnsafeBytes { target.run($0) }
      }
    }
  }

  private static func mutated(_ seed: [UInt8], using generator: inout SeededGenerator) -> [UInt8] {
    func number(below limit: Int) -> Int { Int.random(in: 0..<limit, using: &generator) }
    let extremes: [UInt8] = [0, 1, 0x7F, 0x80, 0xFF]
    var bytes: [UInt8] = seed
    for _ in 0...number(below: 3) where !bytes.isEmpty {
      let index: Int = number(below: bytes.count)
      let run: ArraySlice<UInt8> = bytes[index...].prefix(1 + number(below: 8))
      switch number(below: 8) {
      case 0, 1: bytes[index] ^= 1 << UInt8(number(below: 8))
      case 2, 3: bytes[index] = seed[number(below: seed.count)]
      case 4: bytes[index] = extremes[number(below: extremes.count)]
      case 5: bytes.removeSubrange(run.indices)
      case 6: bytes.insert(contentsOf: run, at: number(below: bytes.count))
      default: bytes.removeSubrange(index...)
      }
    }
    return bytes
  }
}
