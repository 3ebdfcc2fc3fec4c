/// Compiles a regular expression in the syntax of ECMA-262. It also takes what Java and Python add, where that has only one meaning.
struct ECMAScriptParser {
  typealias Step = PatternMatcher.Step
  typealias Ranges = ScalarSet.Ranges

  private static let space: Ranges = [
    9...13, 32...32, 0xA0...0xA0, 0x1680...0x1680, 0x2000...0x200A, 0x2028...0x2029, 0x202F...0x202F, 0x205F...0x205F, 0x3000...0x3000,
    0xFEFF...0xFEFF,
  ]
  private static let repetitionStepsMax: Int = 140_000
  private static let depthMax: Int = 32

  private var rest: ArraySlice<Unicode.Scalar>
  private(set) var budget: Int
  private(set) var lookarounds: [PatternMatcher.Lookaround] = []
  private(set) var needsProperties: Bool = false
  private var flags: Set<Unicode.Scalar> = []
  /// Within a lookahead.
  private var isReversed: Bool = false

  init(_ text: String, budget: Int) { (self.rest, self.budget) = (ArraySlice(text.unicodeScalars), budget) }

  private mutating func take(_ text: String) -> Bool {
    guard self.rest.starts(with: text.unicodeScalars) else { return false }
    self.rest.removeFirst(text.utf8.count)
    return true
  }

  /// With the flag `x`, it first skips spaces and comments.
  private mutating func peek() -> Unicode.Scalar? {
    while self.flags.contains("x"), let next = self.rest.first, next == "#" || ScalarSet.spaces.hasInRanges(next.value) {
      self.rest = next == "#" ? self.rest.drop { $0 != "\n" } : self.rest.dropFirst()
    }
    return self.rest.first
  }

  private mutating func take(through end: Unicode.Scalar) throws(PatternError) -> String {
    guard let index = self.rest.firstIndex(of: end) else { throw .unsupported("a \(end) is missing") }
    defer { self.rest = self.rest[(index + 1)...] }
    return String(String.UnicodeScalarView(self.rest[..<index]))
  }

  /// Compiling a step costs as much as following or copying 32.
  private mutating func spend(steps: Int, copies: Int = 0) throws(PatternError) {
    self.budget -= steps * 32 + copies
    if self.budget < 0 { throw .overBudget }
  }

  /// Reads to the end of the group or of the pattern.
  mutating func choice(depth: Int) throws(PatternError) -> [Step] {
    guard depth <= Self.depthMax else { throw .unsupported("it has more than \(Self.depthMax) nested groups") }
    var (steps, exits): ([Step], [Int]) = ([], [])
    while true {
      var terms: [[Step]] = []
      while let next = self.peek(), next != "|", next != ")" { terms.append(try self.repeated(self.atom(depth: depth))) }
      let branch: [Step] = (self.isReversed ? terms.reversed() : terms).flatMap { $0 }
      guard self.take("|") else {
        steps += branch
        break
      }
      try self.spend(steps: 2)
      steps += [.split(1, branch.count + 2)] + branch + [.end]
      exits.append(steps.count - 1)
    }
    for exit in exits { steps[exit] = .split(steps.count - exit, steps.count - exit) }
    guard self.take(")") == (depth > 0) else { throw .malformed("unbalanced parentheses") }
    return steps
  }

  private mutating func repeated(_ atom: [Step]) throws(PatternError) -> [Step] {
    try self.spend(steps: 1, copies: atom.count)
    guard self.peek() != nil, let (least, most) = try self.quantifier() else { return atom }
    // Greed does not change whether there is a match.
    _ = self.take("?")
    if self.take("+") { throw .unsupported("possessive quantifiers are not supported") }
    let size: Int = (most ?? least + 1) * (atom.count + 1)
    guard size <= Self.repetitionStepsMax else { throw .unsupported("a repetition is too large") }
    try self.spend(steps: size)
    var steps: [Step] = []
    for _ in 0..<least { steps += atom }
    guard let most else { return steps + [.split(1, atom.count + 2)] + atom + [.split(-atom.count, 1)] }
    for done in least..<most { steps += [.split(1, (most - done) * (atom.count + 1))] + atom }
    return steps
  }

  private mutating func quantifier() throws(PatternError) -> (Int, Int?)? {
    if self.take("*") { return (0, nil) }
    if self.take("+") { return (1, nil) }
    if self.take("?") { return (0, 1) }
    // Any other brace is a literal.
    guard let next = self.rest.dropFirst().first, next == "," || ("0"..."9").contains(next), self.take("{") else { return nil }
    let least: Int? = self.number(radix: 10, digits: 1...9)
    let most: Int? = self.take(",") ? self.number(radix: 10, digits: 1...9) : least
    guard let least, self.take("}") else { throw .unsupported("an unescaped { is not supported") }
    guard least <= most ?? least else { throw .malformed("a repetition is out of order") }
    return (least, most)
  }

  private mutating func number(radix: Int, digits: ClosedRange<Int>) -> Int? {
    var (value, count): (Int, Int) = (0, 0)
    while count < digits.upperBound, let next = self.rest.first, let digit = Int(String(next), radix: radix) {
      (value, count) = (value * radix + digit, count + 1)
      self.rest.removeFirst()
    }
    return digits.contains(count) ? value : nil
  }

  private mutating func atom(depth: Int) throws(PatternError) -> [Step] {
    if self.take("(") { return try self.group(depth: depth + 1) }
    if self.take("^") { return [self.flags.contains("m") ? .lineStart : .start] }
    if self.take("$") { return [self.flags.contains("m") ? .lineEnd : .end] }
    if self.take("\\A") { return [.start] }
    if self.take("\\z") || self.take("\\Z") { return [.end] }
    if self.take("\\b") { return [.boundary(true)] }
    if self.take("\\B") { return [.boundary(false)] }
    if self.take(".") { return [.scalar(self.flags.contains("s") ? .all : ScalarSet.lineBreaks.inverted)] }
    guard try self.quantifier() == nil else { throw .unsupported("a quantifier has nothing to repeat") }
    let isNegated: Bool = self.take("[^")
    var set: ScalarSet = try isNegated || self.take("[") ? self.characterClass() : self.member()
    if self.flags.contains("i") { set = set.ignoringCase }
    set.isNegated = isNegated
    if set.needsProperties { self.needsProperties = true }
    return [.scalar(set)]
  }

  private mutating func group(depth: Int) throws(PatternError) -> [Step] {
    var outer: (flags: Set<Unicode.Scalar>, isReversed: Bool) = (self.flags, self.isReversed)
    defer { (self.flags, self.isReversed) = outer }
    for opening in ["?=", "?!", "?<=", "?<!"] where self.take(opening) {
      self.isReversed = !opening.contains("<")
      let steps: [Step] = try self.choice(depth: depth)
      self.lookarounds.append(.init(steps: steps, isAhead: self.isReversed))
      return [.lookaround(index: self.lookarounds.count - 1, isWanted: opening.hasSuffix("="))]
    }
    if self.take("?<") || self.take("?P<") {
      _ = try self.take(through: ">")
    } else if self.take("?") {
      var isOn: Bool = true
      while let flag = self.rest.first, "imsxu-".unicodeScalars.contains(flag) {
        if flag == "-" { isOn = false } else if isOn { self.flags.insert(flag) } else { self.flags.remove(flag) }
        self.rest.removeFirst()
      }
      if self.take(")") {
        outer.flags = self.flags
        return []
      }
      guard self.take(":") else { throw .unsupported("the flag or group (?\(self.rest.first ?? " ") is not supported") }
    }
    return try self.choice(depth: depth)
  }

  private mutating func characterClass() throws(PatternError) -> ScalarSet {
    func literal(_ set: ScalarSet) -> UInt32? { set.ranges.count == 1 && set.ranges[0].count == 1 ? set.ranges[0].lowerBound : nil }
    var parts: [ScalarSet] = []
    // Java and ECMA-262 read these two differently.
    if self.rest.first == "]" { throw .unsupported("a class that begins with ] is not supported") }
    while !self.take("]") {
      if self.take("&&") { throw .unsupported("&& in a class is not supported") }
      try self.spend(steps: 1)
      let first: ScalarSet = try self.member()
      parts.append(first)
      guard let low = literal(first), self.rest.dropFirst().first != "]", self.take("-") else { continue }
      let second: ScalarSet = try self.member()
      guard low <= literal(second) ?? low else { throw .malformed("a range is out of order") }
      parts += literal(second).map { [ScalarSet(ranges: [low...$0])] } ?? [ScalarSet("-"), second]
    }
    return ScalarSet(parts)
  }

  private mutating func member() throws(PatternError) -> ScalarSet {
    let isInverted: Bool = self.take("\\P")
    guard isInverted || self.take("\\p") else { return ScalarSet(ranges: try self.character()) }
    let name: String = try self.take("{") ? self.take(through: "}") : String(self.rest.popFirst() ?? " ")
    // Java's classes of ASCII. Unlike in RE2, C includes the unassigned scalars.
    let isPOSIX: Bool = ["ASCII", "Alnum", "Blank", "Cntrl", "Digit", "Graph", "Print", "Punct", "Space", "XDigit"].contains(name)
    let known: ScalarSet? = isPOSIX ? ScalarSet(posixClass: name.lowercased()) : name == "C" ? nil : ScalarSet(unicodeClass: name)
    var set: ScalarSet = known ?? ScalarSet(ranges: [])
    if known == nil {
      try self.spend(steps: 1_000)
      guard let property = UnicodeProperty(name[...]) else { throw .unsupported("the property \(name.prefix(64)) is not supported") }
      set.properties = [property]
    }
    return isInverted ? set.inverted : set
  }

  /// A literal or an escape.
  private mutating func character() throws(PatternError) -> Ranges {
    let isEscaped: Bool = self.take("\\")
    guard let scalar = self.rest.popFirst() else { throw .malformed("it ends inside a class or an escape") }
    guard isEscaped else { return [scalar.value...scalar.value] }
    var code: Int?
    switch scalar {
    case "d": return ScalarSet.digits.ranges
    case "w": return ScalarSet.words.ranges
    case "s": return Self.space
    case "D": return ScalarSet.digits.inverted.ranges
    case "W": return ScalarSet.words.inverted.ranges
    case "S": return ScalarSet(ranges: Self.space).inverted.ranges
    case "b", "t", "n", "v", "f", "r": code = Array("btnvfr".unicodeScalars).firstIndex(of: scalar).map { $0 + 8 }
    case "u" where self.rest.first == "{", "x" where self.rest.first == "{":
      code = UInt32(try self.take(through: "}").dropFirst(), radix: 16).flatMap { $0 <= ScalarSet.valueMax ? Int($0) : nil }
    case "c": code = self.rest.popFirst().flatMap { (0x61...0x7A).contains($0.value | 0x20) ? Int($0.value & 31) : nil }
    case "0": code = self.number(radix: 8, digits: 0...2)
    case "1"..."9", "k": throw .unsupported("backreferences are not supported")
    case "x": code = self.number(radix: 16, digits: 2...2)
    case "u":
      code = self.number(radix: 16, digits: 4...4)
      if let high = code, high >> 10 == 0x36, self.take("\\u") {
        code = self.number(radix: 16, digits: 4...4).flatMap { $0 >> 10 == 0x37 ? (high - 0xD7C0) << 10 + ($0 - 0xDC00) : nil }
      }
    case "a"..."z", "A"..."Z": break
    default: code = Int(scalar.value)
    }
    guard let code else { throw .unsupported("the escape \\\(scalar) is not supported") }
    return [UInt32(code)...UInt32(code)]
  }
}
