/// A regular expression for topic names: the syntax of RE2 as far as names of letters, digits, `.`, `_` and `-` need it. It has to match a
/// whole name (KIP-848).
///
/// It comes from clients, and is held against every topic under a lock. So it is run as an automaton that goes through a name once,
/// whatever the expression (Thompson 1968), and not by trying one way after the other, which takes exponential time for some.
public struct TopicPattern: Sendable {
  private enum Step: Sendable {
    case character(AsciiSet)
    case split(Int, Int)
    case start
    case end
    /// Whether the beginning or the end of a word is here.
    case boundary(Bool)
    case found
  }
  indirect enum Node {
    case empty
    case character(AsciiSet)
    case start, end
    case boundary(Bool)
    case sequence([Node])
    case choice([Node])
    case repeated(Node, atLeast: Int, atMost: Int?)
  }
  public struct Malformed: Error, Hashable { public var reason: String }

  /// More would only be written to do harm.
  private static var stepCountMax: Int { 10_000 }
  static var depthMax: Int { 50 }
  private static var characterCountMax: Int { 10_000 }

  private var steps: [Step] = []

  public init(_ text: String) throws(Malformed) {
    guard text.utf8.count <= Self.characterCountMax else { throw Malformed(reason: "it is too long") }
    var parser = TopicPatternParser(text: Array(text.unicodeScalars))
    let node = try parser.choice(depth: 0)
    guard parser.isAtEnd else { throw Malformed(reason: "an unmatched ) at \(parser.position)") }
    try self.append(node)
    self.steps.append(.found)
  }

  public func matches(_ name: String) -> Bool {
    var current: [Int] = []
    // When each step was last reached, so that none is followed twice for one character.
    var reached = [Int](repeating: -1, count: self.steps.count)
    let characters = Array(name.utf8)
    self.follow(0, at: 0, of: characters, &reached, &current)
    for (index, character) in characters.enumerated() {
      var next: [Int] = []
      for step in current {
        guard case .character(let set) = self.steps[step], set.contains(character) else { continue }
        self.follow(step + 1, at: index + 1, of: characters, &reached, &next)
      }
      if next.isEmpty { return false }
      current = next
    }
    return current.contains { if case .found = self.steps[$0] { true } else { false } }
  }

  /// Goes on to where a character is wanted.
  private func follow(_ step: Int, at index: Int, of characters: [UInt8], _ reached: inout [Int], _ into: inout [Int]) {
    func isWord(_ index: Int) -> Bool { characters.indices.contains(index) && AsciiSet.words.contains(characters[index]) }
    var open = [step]
    while let step = open.popLast() {
      if reached[step] == index { continue }
      reached[step] = index
      switch self.steps[step] {
      case .split(let first, let second): open += [second, first]
      case .start: if index == 0 { open.append(step + 1) }
      case .end: if index == characters.count { open.append(step + 1) }
      case .boundary(let isWanted): if (isWord(index - 1) != isWord(index)) == isWanted { open.append(step + 1) }
      case .character, .found: into.append(step)
      }
    }
  }

  // MARK: Compiling

  private mutating func append(_ node: Node) throws(Malformed) {
    guard self.steps.count < Self.stepCountMax else { throw Malformed(reason: "it is too large") }
    switch node {
    case .empty: return
    case .character(let set): self.steps.append(.character(set))
    case .start: self.steps.append(.start)
    case .end: self.steps.append(.end)
    case .boundary(let isWanted): self.steps.append(.boundary(isWanted))
    case .sequence(let nodes): for node in nodes { try self.append(node) }
    case .choice(let nodes):
      var ends: [Int] = []
      for (index, node) in nodes.enumerated() {
        let split = self.steps.count
        if index < nodes.count - 1 { self.steps.append(.split(split + 1, 0)) }
        try self.append(node)
        if index < nodes.count - 1 {
          ends.append(self.steps.count)
          self.steps.append(.split(0, 0))
          self.steps[split] = .split(split + 1, self.steps.count)
        }
      }
      for end in ends { self.steps[end] = .split(self.steps.count, self.steps.count) }
    case .repeated(let node, let least, let most):
      for _ in 0..<least {
        let before = self.steps.count
        try self.append(node)
        // Nothing, however often.
        if self.steps.count == before { return }
      }
      guard let most else {
        let split = self.steps.count
        self.steps.append(.split(0, 0))
        try self.append(node)
        self.steps.append(.split(split, split))
        self.steps[split] = .split(split + 1, self.steps.count)
        return
      }
      var splits: [Int] = []
      for _ in least..<max(least, most) {
        splits.append(self.steps.count)
        self.steps.append(.split(0, 0))
        try self.append(node)
        if self.steps.count == splits[splits.count - 1] + 1 { break }
      }
      for split in splits { self.steps[split] = .split(split + 1, self.steps.count) }
    }
  }
}
