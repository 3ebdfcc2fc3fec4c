/// Reads a regular expression in the syntax of RE2.
struct RE2Parser {
  typealias Node = RE2Compiler.Node

  private let text: [Unicode.Scalar]
  private(set) var position = 0
  /// `(?i)`, to the end of its group.
  private var ignoresCase = false
  /// Between `\Q` and `\E`.
  private var isQuoted = false

  init(text: [Unicode.Scalar]) { self.text = text }

  var isAtEnd: Bool { self.position == self.text.count }
  private var next: Unicode.Scalar? { self.isAtEnd ? nil : self.text[self.position] }

  private mutating func take(_ wanted: String) -> Bool {
    let wanted = wanted.unicodeScalars
    guard self.text[self.position...].starts(with: wanted) else { return false }
    self.position += wanted.count
    return true
  }

  /// What stands before `end`, which is taken too; nil: it does not come.
  private mutating func take(upTo end: String) -> String? {
    let start = self.position
    while !self.isAtEnd {
      let found = self.position
      if self.take(end) { return String(String.UnicodeScalarView(self.text[start..<found])) }
      self.position += 1
    }
    self.position = start
    return nil
  }

  mutating func choice(depth: Int) throws(PatternError) -> Node {
    guard depth < RE2Compiler.depthMax else { throw .unsupported("its groups are nested too deeply") }
    var nodes = [try self.sequence(depth: depth)]
    while self.take("|") { nodes.append(try self.sequence(depth: depth)) }
    return nodes.count == 1 ? nodes[0] : .choice(nodes)
  }

  private mutating func sequence(depth: Int) throws(PatternError) -> Node {
    var nodes: [Node] = []
    while let next = self.next {
      if !self.isQuoted, next == "|" || next == ")" { break }
      if self.take(self.isQuoted ? "\\E" : "\\Q") {
        self.isQuoted.toggle()
        continue
      }
      var node: Node
      if self.isQuoted {
        self.position += 1
        node = self.node(ScalarSet(next))
        if self.take("\\E") { self.isQuoted = false }
      } else {
        node = try self.atom(depth: depth)
      }
      if !self.isQuoted, let (least, most) = try self.count() {
        node = .repeated(node, atLeast: least, atMost: most)
        guard try self.count() == nil else { throw .malformed("nested repetition operator") }
      }
      nodes.append(node)
    }
    return .sequence(nodes)
  }

  /// How often what is before may come; nil where that is not said.
  private mutating func count() throws(PatternError) -> (Int, Int?)? {
    defer {
      // A name matches as a whole or not at all: how greedily does not matter.
      _ = self.next == "?" && self.position > 0 && ["*", "+", "?", "}"].contains(self.text[self.position - 1]) ? self.take("?") : false
    }
    if self.take("*") { return (0, nil) }
    if self.take("+") { return (1, nil) }
    if self.take("?") { return (0, 1) }
    guard self.next == "{" else { return nil }
    let start = self.position
    self.position += 1
    let least = self.number()
    let hasComma = self.take(",")
    let most = hasComma ? self.number() : least
    guard let least, self.take("}") else {
      // As in RE2, what is no count is a character like others.
      self.position = start
      return nil
    }
    guard least <= 1_000, most ?? 0 <= 1_000, most ?? least >= least else { throw .malformed("repetition count out of range") }
    return (least, most)
  }

  private mutating func number() -> Int? {
    var value: Int?
    while let digit = self.next.flatMap({ $0.isASCII ? Int(String($0)) : nil }), (value ?? 0) < 100_000 {
      value = (value ?? 0) * 10 + digit
      self.position += 1
    }
    return value
  }

  private mutating func atom(depth: Int) throws(PatternError) -> Node {
    let character = self.text[self.position]
    self.position += 1
    switch character {
    case "(": return try self.group(depth: depth)
    case "[": return try self.characterClass()
    case ".": return .character(.all)
    case "^": return .start
    case "$": return .end
    case "*", "+", "?": throw .malformed("nothing to repeat before \(character)")
    case "\\":
      if self.take("b") { return .boundary(true) }
      if self.take("B") { return .boundary(false) }
      if self.take("A") { return .start }
      if self.take("z") { return .end }
      return self.node(try self.escaped())
    default: return self.node(ScalarSet(character))
    }
  }

  private func node(_ set: ScalarSet) -> Node { .character(self.ignoresCase ? set.ignoringCase : set) }

  private mutating func group(depth: Int) throws(PatternError) -> Node {
    let outer = self.ignoresCase
    if self.take("?") {
      if self.take("P<") || self.take("<") {
        // What a name stands for nobody asks.
        guard let name = self.take(upTo: ">"), !name.isEmpty, name.utf8.allSatisfy({ ScalarSet.words.hasInRanges(UInt32($0)) }) else {
          throw .malformed("invalid group name")
        }
      } else if try self.flags() {
        return .empty
      }
    }
    defer { self.ignoresCase = outer }
    let node = try self.choice(depth: depth + 1)
    guard self.take(")") else { throw .malformed("missing closing )") }
    return node
  }

  /// `i:` of `(?i:...)`, or `i)` of `(?i)`, which holds for the rest of the group around it. Whether it was the latter.
  private mutating func flags() throws(PatternError) -> Bool {
    var isOn = true
    while let flag = self.next {
      self.position += 1
      switch flag {
      case "i": self.ignoresCase = isOn
      // Of lines and of greed: names have one line, and match as a whole.
      case "m", "s", "U": continue
      case "-" where isOn: isOn = false
      case ":": return false
      case ")": return true
      default: throw .malformed("unsupported syntax after (?")
      }
    }
    throw .malformed("missing closing )")
  }

  private mutating func escaped() throws(PatternError) -> ScalarSet {
    guard let character = self.next else { throw .malformed("trailing backslash") }
    self.position += 1
    switch character {
    case "d": return .digits
    case "w": return .words
    case "s": return .spaces
    case "D": return ScalarSet.digits.inverted
    case "W": return ScalarSet.words.inverted
    case "S": return ScalarSet.spaces.inverted
    case "a": return ScalarSet("\u{07}")
    case "f": return ScalarSet("\u{0C}")
    case "t": return ScalarSet("\t")
    case "n": return ScalarSet("\n")
    case "r": return ScalarSet("\r")
    case "v": return ScalarSet("\u{0B}")
    case "x":
      let isLong = self.take("{")
      let digits = isLong ? self.take(upTo: "}") : self.take(2)
      guard let digits, let value = UInt32(digits, radix: 16), value <= ScalarSet.valueMax else {
        throw .malformed("invalid hexadecimal number after \\x")
      }
      return ScalarSet(ranges: [value...value])
    case "p", "P":
      let isLong = self.take("{")
      var name = (isLong ? self.take(upTo: "}") : self.take(1)) ?? ""
      let isInverted = (character == "P") != (name.hasPrefix("^"))
      if name.hasPrefix("^") { name.removeFirst() }
      guard let set = ScalarSet(unicodeClass: name) else { throw .malformed("the class \\\(character){\(name)} is not supported") }
      return isInverted ? set.inverted : set
    case _ where character.properties.isAlphabetic || character.properties.numericType != nil:
      throw .malformed("\\\(character) is not supported")
    default: return ScalarSet(character)
    }
  }

  private mutating func take(_ count: Int) -> String? {
    guard self.position + count <= self.text.count else { return nil }
    defer { self.position += count }
    return String(String.UnicodeScalarView(self.text[self.position..<self.position + count]))
  }

  /// What comes next between brackets. Only a single character has a value, and can begin or end a range.
  private mutating func classMember() throws(PatternError) -> (set: ScalarSet, value: UInt32?) {
    let character = self.text[self.position]
    self.position += 1
    guard character == "\\" else { return (ScalarSet(character), character.value) }
    let isClass = self.next.map { "dDsSwWpP".unicodeScalars.contains($0) } ?? false
    let set = try self.escaped()
    return (set, isClass ? nil : set.ranges.first?.lowerBound)
  }

  private mutating func characterClass() throws(PatternError) -> Node {
    let isInverted = self.take("^")
    var members: [ScalarSet] = []
    var isFirst = true
    while let next = self.next, next != "]" || isFirst {
      isFirst = false
      if self.take("[:") {
        var name = self.take(upTo: ":]") ?? ""
        let isNot = name.hasPrefix("^")
        if isNot { name.removeFirst() }
        guard let named = ScalarSet(posixClass: name) else { throw .malformed("the class [:\(name):] is not known") }
        members.append(isNot ? named.inverted : named)
        continue
      }
      let (own, first) = try self.classMember()
      members.append(own)
      guard let first, self.next == "-", self.position + 1 < self.text.count, self.text[self.position + 1] != "]" else { continue }
      self.position += 1
      // Stored patterns may have a reversed range outside ASCII that begins with an escape. It matches only its first scalar.
      let lastMin: UInt32 = next == "\\" ? min(first, 128) : first
      guard let last = try self.classMember().value, last >= lastMin else {
        throw .malformed("invalid character range at \(self.position)")
      }
      if first <= last { members.append(ScalarSet(ranges: [first...last])) }
    }
    guard self.take("]") else { throw .malformed("missing closing ]") }
    var set: ScalarSet = ScalarSet(ranges: members.flatMap { $0.ranges }, categories: members.reduce(0) { $0 | $1.categories })
    if self.ignoresCase { set = set.ignoringCase }
    set.isNegated = isInverted
    return .character(set)
  }
}
