import Synchronization

/// A script or another property of `\p{...}`. The standard library reveals most of them only through `Regex`.
struct UnicodeProperty: Sendable {
  /// In steps of `PatternMatcher`.
  static let testCost: Int = 64

  /// `Regex` parses more than these, but traps when it runs some of the others.
  private static let binaryNames: [Substring] = """
    Alphabetic Alpha Assigned ASCII_Hex_Digit AHex Cased Dash Diacritic Emoji Emoji_Modifier Emoji_Presentation Hex_Digit Hex ID_Continue \
    IDC ID_Start IDS Ideographic Lowercase Lower Math Quotation_Mark Uppercase Upper White_Space space XID_Continue XID_Start
    """.split(separator: " ")

  var isWanted: Bool = true
  private let compiled: Compiled

  private final class Compiled: Sendable {
    let regex: Mutex<Regex<AnyRegexOutput>>

    init(_ text: String) throws { self.regex = Mutex(try Regex(text).matchingSemantics(.unicodeScalar)) }
  }

  /// Also takes a script's bare name, and Java's prefix `Is`.
  init?(_ name: Substring) {
    guard name.utf8.count <= 64, name.allSatisfy({ $0.isASCII && ($0.isLetter || $0 == "_" || $0 == "=") }) else { return nil }
    let bare: Substring = name.dropFirst(name.hasPrefix("Is") ? 2 : 0)
    let hasKind: Bool = ["sc=", "script=", "scx=", "script_extensions=", "gc=", "general_category="].contains(
      where: name.lowercased().hasPrefix)
    let spellings: [Substring] = hasKind || Self.binaryNames.contains(bare) ? [bare] : ["gc=\(bare)", "sc=\(bare)"]
    guard let compiled = spellings.compactMap({ try? Compiled("\\p{\($0)}") }).first else { return nil }
    self.compiled = compiled
  }

  func holds(for value: UInt32) -> Bool {
    let text: String = Unicode.Scalar(value).map(String.init) ?? ""
    return self.compiled.regex.withLock { (try? $0.wholeMatch(in: text)) != nil } == self.isWanted
  }
}
