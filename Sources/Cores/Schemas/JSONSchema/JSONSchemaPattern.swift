/// An ECMA-262 regular expression without lookaround and backreferences. It reads the text once and never backtracks.
/// Unlike `TopicPattern`, it searches Unicode text and counts its work.
struct JSONSchemaPattern: Sendable {
  enum Step: Sendable {
    case scalar([ClosedRange<UInt32>])
    /// Continues at both offsets from this step.
    case split(Int, Int)
    case start, end
    case boundary(Bool)
  }

  private let program: Result<[Step], SchemaError>

  /// Throws if the pattern is malformed. If it is only unsupported, `matches` throws.
  init(_ text: String, budget: inout JSONSchemaBudget) throws(SchemaError) {
    var parser: JSONSchemaPatternParser = JSONSchemaPatternParser(text, budget: budget)
    do { self.program = .success(try parser.choice(depth: 0)) } catch {
      if parser.isMalformed { throw error }
      self.program = .failure(SchemaError("cannot check pattern '\(JSONSchemaName(text))': \(error)"))
    }
    budget = parser.budget
  }

  func matches(_ text: String, budget: inout JSONSchemaBudget) throws(SchemaError) -> Bool {
    let steps: [Step] = try self.program.get()
    try budget.spend(bytes: text.utf8.count + steps.count / 16)
    let scalars: [UInt32] = text.unicodeScalars.map { $0.value }
    func has(_ ranges: [ClosedRange<UInt32>], at position: Int) -> Bool {
      scalars.indices.contains(position) && ranges.contains { $0.contains(scalars[position]) }
    }
    let word: [ClosedRange<UInt32>] = JSONSchemaPatternParser.word
    var reached: [Int] = Array(repeating: -1, count: steps.count)
    var (open, next): ([Int], [Int]) = ([], [])
    for position in 0...scalars.count {
      open.append(0)
      while let index = open.popLast() {
        if index == steps.count { return true }
        if reached[index] == position { continue }
        reached[index] = position
        try budget.spend(bytes: 1)
        switch steps[index] {
        case .scalar(let ranges):
          try budget.spend(bytes: ranges.count / 8)
          if has(ranges, at: position) { next.append(index + 1) }
        case .split(let first, let second):
          open.append(index + first)
          open.append(index + second)
        case .start: if position == 0 { open.append(index + 1) }
        case .end: if position == scalars.count { open.append(index + 1) }
        case .boundary(let isWanted): if (has(word, at: position - 1) != has(word, at: position)) == isWanted { open.append(index + 1) }
        }
      }
      swap(&open, &next)
    }
    return false
  }
}
