/// Compiles a regular expression in the syntax of ECMA-262.
struct ECMAScriptParser {
  typealias Step = PatternMatcher.Step
  typealias Ranges = ScalarSet.Ranges

  private static let space: Ranges = [
    9...13, 32...32, 0xA0...0xA0, 0x1680...0x1680, 0x2000...0x200A, 0x2028...0x2029, 0x202F...0x202F, 0x205F...0x205F, 0x3000...0x3000,
    0xFEFF...0xFEFF,
  ]
  private static let dot: ScalarSet = ScalarSet(ranges: [10...10, 13...13, 0x2028...0x2029]).inverted
  private static let repetitionStepsMax: Int = 20_000
  private static let depthMax: Int = 32

  private var rest: ArraySlice<Unicode.Scalar>
  private(set) var budget: Int

  init(_ text: String, budget: Int) { (self.rest, self.budget) = (ArraySlice(text.unicodeScalars), budget) }

  private mutating func take(_ text: String) -> Bool {
    guard self.rest.starts(with: text.unicodeScalars) else { return false }
    self.rest.removeFirst(text.utf8.count)
    return true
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
      var branch: [Step] = []
      while let next = self.rest.first, next != "|", next != ")" { branch += try self.repeated(self.atom(depth: depth)) }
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
    guard let (least, most) = try self.quantifier() else { return atom }
    // Greed does not change whether there is a match.
    _ = self.take("?")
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
    guard self.take("{") else { return nil }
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
    if self.take("(") {
      if self.take("?=") || self.take("?!") || self.take("?<=") || self.take("?<!") { throw .unsupported("lookaround is not supported") }
      if self.take("?<") {
        self.rest = self.rest.drop { $0 != ">" }.dropFirst()
      } else if self.take("?"), !self.take(":") {
        throw .unsupported("flags and special groups are not supported")
      }
      return try self.choice(depth: depth + 1)
    }
    if self.take("^") { return [.start] }
    if self.take("$") { return [.end] }
    if self.take("\\b") { return [.boundary(true)] }
    if self.take("\\B") { return [.boundary(false)] }
    if self.take(".") { return [.scalar(Self.dot)] }
    guard try self.quantifier() == nil else { throw .unsupported("a quantifier has nothing to repeat") }
    return [.scalar(try self.take("[") ? self.characterClass() : ScalarSet(ranges: self.character()))]
  }

  private mutating func characterClass() throws(PatternError) -> ScalarSet {
    let isInverted: Bool = self.take("^")
    var ranges: Ranges = []
    // Java and ECMA-262 read these two differently.
    if self.rest.first == "]" { throw .unsupported("a class that begins with ] is not supported") }
    while !self.take("]") {
      if self.take("&&") { throw .unsupported("&& in a class is not supported") }
      try self.spend(steps: 1)
      let low: Ranges = try self.character()
      ranges += low
      guard low.count == 1, low[0].count == 1, self.rest.dropFirst().first != "]", self.take("-") else { continue }
      let high: Ranges = try self.character()
      guard high.count == 1, high[0].count == 1 else { throw .unsupported("a range that ends with a class is not supported") }
      guard low[0].lowerBound <= high[0].lowerBound else { throw .malformed("a range is out of order") }
      ranges[ranges.count - 1] = low[0].lowerBound...high[0].lowerBound
    }
    let set: ScalarSet = ScalarSet(ranges: ranges)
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
    case "x": code = self.number(radix: 16, digits: 2...2)
    case "u":
      code = self.number(radix: 16, digits: 4...4)
      if let high = code, high >> 10 == 0x36, self.take("\\u") {
        code = self.number(radix: 16, digits: 4...4).flatMap { $0 >> 10 == 0x37 ? (high - 0xD7C0) << 10 + ($0 - 0xDC00) : nil }
      }
    case "0"..."9", "a"..."z", "A"..."Z": break
    default: code = Int(scalar.value)
    }
    guard let code else { throw .unsupported("the escape \\\(scalar) is not supported") }
    return [UInt32(code)...UInt32(code)]
  }
}
