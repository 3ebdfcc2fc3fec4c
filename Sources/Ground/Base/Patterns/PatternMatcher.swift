/// Why a regular expression cannot be compiled or run.
public enum PatternError: Error, Hashable, Sendable {
  case malformed(String)
  /// The expression may be valid, but it exceeds a limit or needs a missing feature.
  case unsupported(String)
  case overBudget

  public var reason: String {
    switch self {
    case .malformed(let reason), .unsupported(let reason): reason
    case .overBudget: "it is too complex"
    }
  }
}

/// A compiled regular expression over Unicode scalars.
///
/// Expressions come from clients, so the matcher never backtracks. It reads the text once, and follows each step at most once per scalar
/// (Thompson 1968). A budget counts the steps that may still be followed.
public struct PatternMatcher: Sendable {
  enum Step: Sendable {
    case scalar(ScalarSet)
    /// Continues at both offsets from this step.
    case split(Int, Int)
    case start, end
    /// `\b` if true, otherwise `\B`.
    case boundary(Bool)
  }

  /// A match ends after the last step.
  private let steps: [Step]
  private let needsProperties: Bool

  /// The syntax of RE2, which Kafka uses. Names have no lines, so `.` also matches a line break.
  public init(re2 text: String) throws(PatternError) {
    let steps: [Step] = try RE2Compiler.compile(text)
    self.steps = steps
    self.needsProperties = steps.contains { if case .scalar(let set) = $0 { set.needsProperties } else { false } }
  }

  /// The syntax of ECMA-262, without lookaround, backreferences and Unicode properties.
  public init(ecmaScript text: String, budget: inout Int) throws(PatternError) {
    var parser: ECMAScriptParser = ECMAScriptParser(text, budget: budget)
    defer { budget = parser.budget }
    self.steps = try parser.choice(depth: 0)
    self.needsProperties = false
  }

  public func matches(whole text: String) -> Bool {
    var budget: Int = .max
    return self.run(text, isWhole: true, budget: &budget)
  }

  /// Whether any part of the text matches.
  public func occurs(in text: String, budget: inout Int) throws(PatternError) -> Bool {
    budget -= text.utf8.count + self.steps.count / 16
    let isFound: Bool = budget >= 0 && self.run(text, isWhole: false, budget: &budget)
    guard budget >= 0 else { throw .overBudget }
    return isFound
  }

  /// Stops early when the budget is negative.
  private func run(_ text: String, isWhole: Bool, budget: inout Int) -> Bool {
    let scalars: [Unicode.Scalar] = Array(text.unicodeScalars)
    func isWord(_ position: Int) -> Bool { scalars.indices.contains(position) && ScalarSet.words.hasInRanges(scalars[position].value) }
    var reached: [Int] = Array(repeating: -1, count: self.steps.count)
    var (open, next): ([Int], [Int]) = ([], [])
    for position in 0...scalars.count {
      if position == 0 || !isWhole { open.append(0) }
      if open.isEmpty { break }
      let isAtEnd: Bool = position == scalars.count
      let candidate: ScalarSet.Candidate? = isAtEnd ? nil : ScalarSet.Candidate(scalars[position], withProperties: self.needsProperties)
      while let index = open.popLast() {
        if index == self.steps.count {
          if isAtEnd || !isWhole { return true }
          continue
        }
        if reached[index] == position { continue }
        reached[index] = position
        budget -= 1
        if budget < 0 { return false }
        switch self.steps[index] {
        case .scalar(let set):
          budget -= set.ranges.count / 8
          if let candidate, set.contains(candidate) { next.append(index + 1) }
        case .split(let first, let second):
          open.append(index + first)
          open.append(index + second)
        case .start: if position == 0 { open.append(index + 1) }
        case .end: if isAtEnd { open.append(index + 1) }
        case .boundary(let isWanted): if (isWord(position - 1) != isWord(position)) == isWanted { open.append(index + 1) }
        }
      }
      swap(&open, &next)
    }
    return false
  }
}
