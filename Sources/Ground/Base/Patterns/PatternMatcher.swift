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
/// (Thompson 1968). Each lookaround takes one more pass, which finds all the positions where it holds. A budget counts the steps that may
/// still be followed.
public struct PatternMatcher: Sendable {
  enum Step: Sendable {
    case scalar(ScalarSet)
    /// Continues at both offsets from this step.
    case split(Int, Int)
    case start, end, lineStart, lineEnd
    /// `\b` if true, otherwise `\B`.
    case boundary(Bool)
    case lookaround(index: Int, isWanted: Bool)
  }

  struct Lookaround: Sendable {
    /// Those of a lookahead are reversed, and run from the end of the text.
    let steps: [Step]
    let isAhead: Bool
  }

  private enum Goal { case whole, part, everyEnd, everyStart }

  /// A match ends after the last step.
  private let steps: [Step]
  private let needsProperties: Bool
  /// Each follows those within it.
  private var lookarounds: [Lookaround] = []

  /// The syntax of RE2, which Kafka uses. Names have no lines, so `.` also matches a line break.
  public init(re2 text: String) throws(PatternError) {
    let steps: [Step] = try RE2Compiler.compile(text)
    self.steps = steps
    self.needsProperties = steps.contains { if case .scalar(let set) = $0 { set.needsProperties } else { false } }
  }

  /// The syntax of ECMA-262 without backreferences, and the inline flags of Java and Python.
  public init(ecmaScript text: String, budget: inout Int) throws(PatternError) {
    var parser: ECMAScriptParser = ECMAScriptParser(text, budget: budget)
    defer { budget = parser.budget }
    self.steps = try parser.choice(depth: 0)
    self.needsProperties = parser.needsProperties
    self.lookarounds = parser.lookarounds
  }

  public func matches(whole text: String) -> Bool {
    var budget: Int = .max
    return self.find(.whole, in: text, budget: &budget)
  }

  /// Whether any part of the text matches.
  public func occurs(in text: String, budget: inout Int) throws(PatternError) -> Bool {
    budget -= text.utf8.count
    let isFound: Bool = budget >= 0 && self.find(.part, in: text, budget: &budget)
    guard budget >= 0 else { throw .overBudget }
    return isFound
  }

  private func find(_ goal: Goal, in text: String, budget: inout Int) -> Bool {
    let scalars: [Unicode.Scalar] = Array(text.unicodeScalars)
    var holds: [[Bool]] = []
    for lookaround in self.lookarounds {
      holds.append(self.run(lookaround.steps, for: lookaround.isAhead ? .everyStart : .everyEnd, on: scalars, holds, &budget))
      if budget < 0 { return false }
    }
    let ends: [Bool] = self.run(self.steps, for: goal, on: scalars, holds, &budget)
    return goal == .whole ? ends[scalars.count] : ends.contains(true)
  }

  /// Whether the steps finish, for each position. Stops early when the budget is negative.
  private func run(_ steps: [Step], for goal: Goal, on scalars: [Unicode.Scalar], _ holds: [[Bool]], _ budget: inout Int) -> [Bool] {
    func has(_ set: ScalarSet, at position: Int) -> Bool { scalars.indices.contains(position) && set.hasInRanges(scalars[position].value) }
    budget -= steps.count / 16 + scalars.count * (self.needsProperties ? 8 : 1)
    var ends: [Bool] = Array(repeating: false, count: scalars.count + 1)
    var reached: [Int] = Array(repeating: -1, count: steps.count)
    var (open, next): ([Int], [Int]) = ([], [])
    for done in 0...scalars.count {
      if done == 0 || goal != .whole { open.append(0) }
      if open.isEmpty { break }
      let position: Int = goal == .everyStart ? scalars.count - done : done
      let scalar: Unicode.Scalar? = done == scalars.count ? nil : scalars[goal == .everyStart ? position - 1 : position]
      let candidate: ScalarSet.Candidate? = scalar.map { ScalarSet.Candidate($0, withProperties: self.needsProperties) }
      while let index = open.popLast() {
        if index == steps.count {
          ends[position] = true
          if goal == .part { return ends }
          continue
        }
        if reached[index] == position { continue }
        reached[index] = position
        budget -= 1
        if budget < 0 { return ends }
        var passes: Bool = false
        switch steps[index] {
        case .scalar(let set):
          budget -= set.ranges.count / 8 + set.properties.count * UnicodeProperty.testCost
          if let candidate, set.contains(candidate) { next.append(index + 1) }
        case .split(let first, let second):
          open.append(index + first)
          open.append(index + second)
        case .start: passes = position == 0
        case .end: passes = position == scalars.count
        case .lineStart: passes = position == 0 || has(.lineBreaks, at: position - 1)
        case .lineEnd: passes = position == scalars.count || has(.lineBreaks, at: position)
        case .boundary(let isWanted): passes = (has(.words, at: position - 1) != has(.words, at: position)) == isWanted
        case .lookaround(let number, let isWanted): passes = holds[number][position] == isWanted
        }
        if passes { open.append(index + 1) }
      }
      swap(&open, &next)
    }
    return ends
  }
}
