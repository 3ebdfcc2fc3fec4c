/// Compiles a regular expression in the syntax of RE2.
struct RE2Compiler {
  indirect enum Node {
    case empty
    case character(ScalarSet)
    case start, end
    case boundary(Bool)
    case sequence([Node])
    case choice([Node])
    case repeated(Node, atLeast: Int, atMost: Int?)
  }

  static let depthMax: Int = 50
  private static let stepCountMax: Int = 10_000
  private static let byteCountMax: Int = 10_000

  private var steps: [PatternMatcher.Step] = []

  static func compile(_ text: String) throws(PatternError) -> [PatternMatcher.Step] {
    guard text.utf8.count <= Self.byteCountMax else { throw .unsupported("it is too long") }
    var parser: RE2Parser = RE2Parser(text: Array(text.unicodeScalars))
    let node: Node = try parser.choice(depth: 0)
    guard parser.isAtEnd else { throw .malformed("an unmatched ) at \(parser.position)") }
    var compiler: RE2Compiler = RE2Compiler()
    try compiler.append(node)
    return compiler.steps
  }

  private mutating func append(_ node: Node) throws(PatternError) {
    guard self.steps.count < Self.stepCountMax else { throw .unsupported("it is too large") }
    switch node {
    case .empty: return
    case .character(let set): self.steps.append(.scalar(set))
    case .start: self.steps.append(.start)
    case .end: self.steps.append(.end)
    case .boundary(let isWanted): self.steps.append(.boundary(isWanted))
    case .sequence(let nodes): for node in nodes { try self.append(node) }
    case .choice(let nodes):
      var ends: [Int] = []
      for (index, node) in nodes.enumerated() {
        let split: Int = self.steps.count
        if index < nodes.count - 1 { self.steps.append(.split(0, 0)) }
        try self.append(node)
        if index < nodes.count - 1 {
          ends.append(self.steps.count)
          self.steps.append(.split(0, 0))
          self.steps[split] = .split(1, self.steps.count - split)
        }
      }
      for end in ends { self.steps[end] = .split(self.steps.count - end, self.steps.count - end) }
    case .repeated(let node, let least, let most):
      for _ in 0..<least {
        let before: Int = self.steps.count
        try self.append(node)
        // Nothing, however often.
        if self.steps.count == before { return }
      }
      guard let most else {
        let split: Int = self.steps.count
        self.steps.append(.split(0, 0))
        try self.append(node)
        self.steps.append(.split(split - self.steps.count, 1))
        self.steps[split] = .split(1, self.steps.count - split)
        return
      }
      var splits: [Int] = []
      for _ in least..<max(least, most) {
        splits.append(self.steps.count)
        self.steps.append(.split(0, 0))
        try self.append(node)
        if self.steps.count == splits[splits.count - 1] + 1 { break }
      }
      for split in splits { self.steps[split] = .split(1, self.steps.count - split) }
    }
  }
}
