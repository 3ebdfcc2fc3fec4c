/// Deliberate bugs, for tests that have to find them.
public enum TelemetryMutant: String, Hashable, Sendable, CaseIterable {
  /// A client may push as often as it likes.
  case acceptsEarlyPushes
  /// An application's counters start again when one of its instances ends.
  case resetsCountersOnTermination
}
