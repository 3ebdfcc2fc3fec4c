import FoundationEssentials

/// Sizes the long test campaigns. `make test-long` runs them whole, and `make test` runs their first cases.
package enum Campaign {
  package static let isLong: Bool = ProcessInfo.processInfo.environment["LONG_TESTS"]?.isEmpty == false

  /// All cases in the long suite, and the first fifth, rounded up, in the quick suite.
  package static func cases<Cases: Collection>(_ all: Cases) -> [Cases.Element] {
    Array(all.prefix(self.isLong ? all.count : (all.count + 4) / 5))
  }

  package static func seeds(_ all: Range<UInt64>) -> Range<UInt64> { all.prefix(self.cases(all).count) }
}
