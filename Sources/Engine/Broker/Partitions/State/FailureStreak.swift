/// Failures of one operation in a row. Only the first is reported.
struct FailureStreak: Sendable {
  private var isFailing: Bool = false

  /// Returns whether it is the first since a success.
  mutating func fail() -> Bool {
    defer { self.isFailing = true }
    return !self.isFailing
  }

  mutating func succeed() { self.isFailing = false }
}
