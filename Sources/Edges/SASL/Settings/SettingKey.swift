/// The name of a key that this module reads. Each reader lists its own, in a nested enumeration.
///
/// Clients use this module, so it cannot import the broker's `Keys`. `SecurityKeyTests` checks the names and defaults against them.
protocol SettingKey: RawRepresentable<String>, CaseIterable, CustomStringConvertible {}

extension SettingKey {
  static var names: [String] { Self.allCases.map { $0.rawValue } }

  var description: String { self.rawValue }
}
