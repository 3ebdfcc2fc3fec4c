import Synchronization

/// `ssl.principal.mapping.rules`: maps a certificate's subject to a user name. The first rule that matches the whole subject applies.
public struct PrincipalMappingRules: Sendable, Hashable {
  private let text: String
  /// Nil stands for `DEFAULT`.
  private var rules: [Rule?] = []

  public init() { (self.text, self.rules) = ("DEFAULT", [nil]) }

  public init(_ text: String) throws(TLSError) {
    self.text = text
    var rest = text[...]
    while true {
      rest = rest.drop { $0.isWhitespace || $0 == "," }
      if rest.isEmpty { return }
      let invalid = TLSError("ssl.principal.mapping.rules: expected DEFAULT or RULE:pattern/replacement/[LU] at '\(rest.prefix(100))'")
      if rest.prefix(7).uppercased() == "DEFAULT" {
        rest = rest.dropFirst(7)
        self.rules.append(nil)
      } else {
        guard rest.prefix(5).uppercased() == "RULE:" else { throw invalid }
        rest = rest.dropFirst(5)
        guard let pattern = Self.field(&rest), let replacement = Self.field(&rest) else { throw invalid }
        let letterCase = rest.first.map { "LUlu".contains($0) } == true ? rest.removeFirst().uppercased() : nil
        self.rules.append(try Rule(pattern: pattern, replacement: replacement, letterCase: letterCase))
      }
      rest = rest.drop { $0.isWhitespace }
      guard rest.isEmpty || rest.first == "," else { throw invalid }
    }
  }

  /// Nil if no rule matches.
  public func name(for subject: String) -> String? {
    for rule in self.rules {
      guard let rule else { return subject }
      if let name = rule.apply(to: subject) { return name }
    }
    return nil
  }

  public static func == (left: Self, right: Self) -> Bool { left.text.utf8.elementsEqual(right.text.utf8) }
  public func hash(into hasher: inout Hasher) { hasher.combine(self.text) }

  /// Consumes the text up to the next unescaped slash.
  private static func field(_ rest: inout Substring) -> String? {
    var field = ""
    while let character = rest.popFirst() {
      if character == "/" { return field }
      field.append(character)
      guard character == "\\", let escaped = rest.popFirst() else { continue }
      field.append(escaped)
      // Java reads the hyphen in `[\w-.]` as itself. Swift needs it escaped.
      if "wdsWDS".contains(escaped), rest.first == "-" { field.append("\\") }
    }
    return nil
  }

  private final class Rule: Sendable {
    private let regex: Mutex<Regex<AnyRegexOutput>>
    private let replacement: String
    private let letterCase: String?

    init(pattern: String, replacement: String, letterCase: String?) throws(TLSError) {
      do {
        self.regex = Mutex(try Self.compile(pattern))
      } catch {
        throw TLSError("ssl.principal.mapping.rules: invalid pattern '\(pattern)': \(error)")
      }
      (self.replacement, self.letterCase) = (replacement, letterCase)
    }

    private static func compile(_ pattern: String) throws -> sending Regex<AnyRegexOutput> {
      let regex = try Regex(pattern).matchingSemantics(.unicodeScalar).asciiOnlyCharacterClasses().wordBoundaryKind(.simple)
      // The first match compiles the pattern. Any failure belongs to startup, not to a handshake.
      _ = try regex.wholeMatch(in: "")
      return regex
    }

    /// Like Kafka, requires a whole match and then replaces every match. The two differ for a pattern without anchors.
    func apply(to subject: String) -> String? {
      self.regex.withLock { regex in
        guard (try? regex.wholeMatch(in: subject)) != nil else { return nil }
        var (name, position) = ("", subject.startIndex)
        for match in subject.matches(of: regex) {
          name += String(subject.unicodeScalars[position..<match.range.lowerBound]) + self.expand(match.output)
          position = match.range.upperBound
        }
        name += String(subject.unicodeScalars[position...])
        return self.letterCase == "L" ? name.lowercased() : self.letterCase == "U" ? name.uppercased() : name
      }
    }

    /// Expands `$1` and `${name}`. A reference to a group that does not exist stays as text.
    private func expand(_ groups: AnyRegexOutput) -> String {
      var (result, rest) = ("", self.replacement[...])
      while let character = rest.popFirst() {
        if character == "\\", let escaped = rest.popFirst() {
          result.append(escaped)
        } else if character == "$", let group = Self.reference(&rest, groups) {
          result += group.substring ?? ""
        } else {
          result.append(character)
        }
      }
      return result
    }

    private static func reference(_ rest: inout Substring, _ groups: AnyRegexOutput) -> AnyRegexOutput.Element? {
      if rest.first == "{", let end = rest.firstIndex(of: "}"), let group = groups[String(rest[..<end].dropFirst())] {
        rest = rest[end...].dropFirst()
        return group
      }
      var number: Int?
      while let digit = Int(rest.prefix(1)), (number ?? 0) * 10 + digit < groups.count {
        number = (number ?? 0) * 10 + digit
        rest.removeFirst()
      }
      return number.map { groups[$0] }
    }
  }
}
