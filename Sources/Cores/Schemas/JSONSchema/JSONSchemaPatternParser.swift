/// Compiles the text of a `JSONSchemaPattern`.
struct JSONSchemaPatternParser {
  typealias Step = JSONSchemaPattern.Step
  typealias Ranges = [ClosedRange<UInt32>]

  static let word: Ranges = [0x30...0x39, 0x41...0x5A, 0x5F...0x5F, 0x61...0x7A]
  private static let space: Ranges = [
    9...13, 32...32, 0xA0...0xA0, 0x1680...0x1680, 0x2000...0x200A, 0x2028...0x2029, 0x202F...0x202F, 0x205F...0x205F, 0x3000...0x3000,
    0xFEFF...0xFEFF,
  ]
  private static let dot: Ranges = Self.inverted([10...10, 13...13, 0x2028...0x2029])
  private static let repetitionStepsMax: Int = 20_000
  private static let depthMax: Int = 32

  private var rest: ArraySlice<Unicode.Scalar>
  private(set) var budget: JSONSchemaBudget
  private(set) var isMalformed: Bool = false

  init(_ text: String, budget: JSONSchemaBudget) { (self.rest, self.budget) = (ArraySlice(text.unicodeScalars), budget) }

  private mutating func take(_ text: String) -> Bool {
    guard self.rest.starts(with: text.unicodeScalars) else { return false }
    self.rest.removeFirst(text.utf8.count)
    return true
  }

  private mutating func malformed(_ reason: String) -> SchemaError {
    self.isMalformed = true
    return SchemaError(reason)
  }

  /// Reads to the end of the group or of the pattern.
  mutating func choice(depth: Int) throws(SchemaError) -> [Step] {
    guard depth <= Self.depthMax else { throw SchemaError("it has more than \(Self.depthMax) nested groups") }
    var (steps, exits): ([Step], [Int]) = ([], [])
    while true {
      var branch: [Step] = []
      while let next = self.rest.first, next != "|", next != ")" { branch += try self.repeated(self.atom(depth: depth)) }
      guard self.take("|") else {
        steps += branch
        break
      }
      try self.budget.spend(steps: 2)
      steps += [.split(1, branch.count + 2)] + branch + [.end]
      exits.append(steps.count - 1)
    }
    for exit in exits { steps[exit] = .split(steps.count - exit, steps.count - exit) }
    guard self.take(")") == (depth > 0) else { throw self.malformed("unbalanced parentheses") }
    return steps
  }

  private mutating func repeated(_ atom: [Step]) throws(SchemaError) -> [Step] {
    try self.budget.spend(steps: 1, bytes: atom.count)
    guard let (least, most) = try self.quantifier() else { return atom }
    // Greed does not change whether there is a match.
    _ = self.take("?")
    let size: Int = (most ?? least + 1) * (atom.count + 1)
    guard size <= Self.repetitionStepsMax else { throw SchemaError("a repetition is too large") }
    try self.budget.spend(steps: size)
    var steps: [Step] = []
    for _ in 0..<least { steps += atom }
    guard let most else { return steps + [.split(1, atom.count + 2)] + atom + [.split(-atom.count, 1)] }
    for done in least..<most { steps += [.split(1, (most - done) * (atom.count + 1))] + atom }
    return steps
  }

  private mutating func quantifier() throws(SchemaError) -> (Int, Int?)? {
    if self.take("*") { return (0, nil) }
    if self.take("+") { return (1, nil) }
    if self.take("?") { return (0, 1) }
    guard self.take("{") else { return nil }
    let least: Int? = self.number(radix: 10, digits: 1...9)
    let most: Int? = self.take(",") ? self.number(radix: 10, digits: 1...9) : least
    guard let least, self.take("}") else { throw SchemaError("an unescaped { is not supported") }
    guard least <= most ?? least else { throw self.malformed("a repetition is out of order") }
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

  private mutating func atom(depth: Int) throws(SchemaError) -> [Step] {
    if self.take("(") {
      if self.take("?=") || self.take("?!") || self.take("?<=") || self.take("?<!") { throw SchemaError("lookaround is not supported") }
      if self.take("?<") {
        self.rest = self.rest.drop { $0 != ">" }.dropFirst()
      } else if self.take("?"), !self.take(":") {
        throw SchemaError("flags and special groups are not supported")
      }
      return try self.choice(depth: depth + 1)
    }
    if self.take("^") { return [.start] }
    if self.take("$") { return [.end] }
    if self.take("\\b") { return [.boundary(true)] }
    if self.take("\\B") { return [.boundary(false)] }
    if self.take(".") { return [.scalar(Self.dot)] }
    guard try self.quantifier() == nil else { throw SchemaError("a quantifier has nothing to repeat") }
    return [.scalar(try self.take("[") ? self.characterClass() : self.character())]
  }

  private mutating func characterClass() throws(SchemaError) -> Ranges {
    let isInverted: Bool = self.take("^")
    var ranges: Ranges = []
    // Java and ECMA-262 read these two differently.
    if self.rest.first == "]" { throw SchemaError("a class that begins with ] is not supported") }
    while !self.take("]") {
      if self.take("&&") { throw SchemaError("&& in a class is not supported") }
      try self.budget.spend(steps: 1)
      let low: Ranges = try self.character()
      ranges += low
      guard low.count == 1, low[0].count == 1, self.rest.dropFirst().first != "]", self.take("-") else { continue }
      let high: Ranges = try self.character()
      guard high.count == 1, high[0].count == 1 else { throw SchemaError("a range that ends with a class is not supported") }
      guard low[0].lowerBound <= high[0].lowerBound else { throw self.malformed("a range is out of order") }
      ranges[ranges.count - 1] = low[0].lowerBound...high[0].lowerBound
    }
    return isInverted ? Self.inverted(ranges) : ranges
  }

  /// A literal or an escape.
  private mutating func character() throws(SchemaError) -> Ranges {
    let isEscaped: Bool = self.take("\\")
    guard let scalar = self.rest.popFirst() else { throw self.malformed("it ends inside a class or an escape") }
    guard isEscaped else { return [scalar.value...scalar.value] }
    var code: Int?
    switch scalar {
    case "d": return [0x30...0x39]
    case "w": return Self.word
    case "s": return Self.space
    case "D": return Self.inverted([0x30...0x39])
    case "W": return Self.inverted(Self.word)
    case "S": return Self.inverted(Self.space)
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
    guard let code else { throw SchemaError("the escape \\\(scalar) is not supported") }
    return [UInt32(code)...UInt32(code)]
  }

  private static func inverted(_ ranges: Ranges) -> Ranges {
    var (gaps, next): (Ranges, UInt32) = ([], 0)
    for range in ranges.sorted(by: { $0.lowerBound < $1.lowerBound }) {
      if range.lowerBound > next { gaps.append(next...range.lowerBound - 1) }
      next = max(next, range.upperBound + 1)
    }
    return gaps + [next...0x11_0000]
  }
}
