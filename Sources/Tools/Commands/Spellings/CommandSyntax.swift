import ArgumentParser
import JSON

/// The options that a command declares.
struct CommandSyntax {
  struct Option {
    /// Such as `--count`.
    var name: String
    var takesValue: Bool
  }

  /// By every spelling, such as `-n` and `--count`.
  private(set) var options: [String: Option] = [:]

  /// The parser describes a command only in this dump, which `Docs/generate` reads too.
  init(_ command: any ParsableCommand.Type) {
    let dump: JSONValue? = Array(command._dumpHelp().utf8).withUnsafeBytes { try? JSONParser.parse($0) }
    guard case .array(let arguments)? = dump?["command"]?["arguments"] else { return }
    for argument in arguments {
      guard case .array(let names)? = argument["names"], let preferred = argument["preferredName"] else { continue }
      let option: Option = Option(name: Self.spelling(preferred), takesValue: argument["kind"] == "option")
      for name in names { self.options[Self.spelling(name)] = option }
    }
  }

  private static func spelling(_ name: JSONValue) -> String {
    guard case .string(let text)? = name["name"] else { return "" }
    return (name["kind"] == "long" ? "--" : "-") + text
  }

  func has(_ name: String) -> Bool { self.options[name] != nil }
}
