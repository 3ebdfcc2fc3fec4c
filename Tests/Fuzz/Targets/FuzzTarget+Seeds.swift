import FoundationEssentials

extension FuzzTarget {
  /// The tests and the fuzzers run in the root of the checkout.
  private static let tests: URL = URL.currentDirectory().appending(path: "Tests")

  var seedDirectory: URL { Self.tests.appending(path: "Fuzz/Seeds/\(self.rawValue)") }

  /// The inputs that run.py starts this fuzzer with, in a fixed order.
  public func seeds() throws -> [[UInt8]] {
    var directories: [URL] = [self.seedDirectory]
    if self == .keystore { directories.append(Self.tests.appending(path: "Security/stores")) }
    var seeds: [[UInt8]] = []
    for directory in directories {
      for name in try FileManager.default.contentsOfDirectory(atPath: directory.path).sorted() {
        seeds.append(Array(try Data(contentsOf: directory.appending(path: name))))
      }
    }
    return seeds
  }
}
