/// Avro's schema resolution rules. Like Java's `SchemaCompatibility`, it ignores logical types and namespaces.
struct AvroCompatibility {
  private struct Finding {
    var rule: String
    var failure: AvroFailure

    init(_ rule: String, _ reason: String) { (self.rule, self.failure) = (rule, AvroFailure(reason)) }
  }

  private static let findingsMax: Int = 100

  private let readerTypes: [AvroType]
  private let writerTypes: [AvroType]
  /// By pair of named types. A pair counts as compatible while it is being compared, which ends recursion.
  private var results: [Int: [Finding]] = [:]
  /// The pairs that count as compatible, oldest first. If one fails, the later ones may have relied on it.
  private var assumed: [Int] = []
  private var steps: Int = 0

  init(readerTypes: [AvroType], writerTypes: [AvroType]) { (self.readerTypes, self.writerTypes) = (readerTypes, writerTypes) }

  /// The path of the top-level type is its name.
  mutating func incompatibilities(reader: Int, writer: Int) -> [Incompatibility] {
    let findings: [Finding]
    do { findings = try self.compare(reader, writer, depth: 0) } catch { findings = [Finding(Incompatibility.undecidable, error.reason)] }
    let root: String = self.readerTypes[reader].label
    return findings.prefix(Self.findingsMax).map {
      Incompatibility(rule: $0.rule, path: $0.failure.path.isEmpty ? root : $0.failure.path, explanation: $0.failure.reason)
    }
  }

  private mutating func charge(_ steps: Int) throws(AvroFailure) {
    self.steps += steps
    guard self.steps <= SchemaLimits.stepsMax else { throw AvroFailure("the comparison takes more than \(SchemaLimits.stepsMax) steps") }
  }

  private mutating func compare(_ reader: Int, _ writer: Int, depth: Int) throws(AvroFailure) -> [Finding] {
    guard depth < SchemaLimits.nestingMax else { throw .tooDeep }
    var findings: [Finding] = []
    try self.charge(1)
    for branch in self.writerTypes[writer].kind == .union ? self.writerTypes[writer].children : [writer] {
      let isUnion: Bool = self.readerTypes[reader].kind == .union
      findings += try isUnion ? self.union(reader, branch, depth: depth + 1) : self.single(reader, branch, depth: depth)
      if findings.count >= Self.findingsMax { break }
    }
    for finding in findings { try self.charge(1 + finding.failure.byteCount / 64) }
    return findings
  }

  private static func reads(_ reader: AvroType.Kind, _ writer: AvroType.Kind) -> Bool {
    switch (writer, reader) {
    case (.int, .long), (.int, .float), (.int, .double), (.long, .float), (.long, .double), (.float, .double): true
    case (.string, .bytes), (.bytes, .string): true
    default: reader == writer
    }
  }

  private mutating func namesMatch(_ reader: Int, _ writer: Int) throws(AvroFailure) -> Bool {
    let name: AvroName = self.writerTypes[writer].name
    let cost: Int = 1 + (name.space.utf8.count + name.simple.utf8.count) / 64
    try self.charge(cost * (1 + self.readerTypes[reader].aliases.count))
    return AvroIndex.same(self.readerTypes[reader].name.simple, name.simple)
      || self.readerTypes[reader].aliases.contains { AvroIndex.same($0.simple, name.simple) && $0.isIn(name.space) }
  }

  /// The writer is not a union.
  private mutating func union(_ reader: Int, _ writer: Int, depth: Int) throws(AvroFailure) -> [Finding] {
    let label: String = self.writerTypes[writer].label
    let branches: [Int] = self.readerTypes[reader].children
    var cause: Finding?
    // Starting at the branch with the same label keeps large unions linear.
    let start: Int = self.readerTypes[reader].positions[label] ?? 0
    for offset in branches.indices {
      let branch: Int = branches[(start + offset) % branches.count]
      guard try self.namesMatch(branch, writer), Self.reads(self.readerTypes[branch].kind, self.writerTypes[writer].kind) else { continue }
      guard let finding: Finding = try self.single(branch, writer, depth: depth).first else { return [] }
      cause = cause ?? finding
    }
    let detail: String = cause.map { " (\($0.failure.text))" } ?? ""
    return [Finding("MISSING_UNION_BRANCH", "no branch of the reader's union can read \(label)\(detail)")]
  }

  /// Neither type is a union.
  private mutating func single(_ reader: Int, _ writer: Int, depth: Int) throws(AvroFailure) -> [Finding] {
    try self.charge(1)
    let kind: AvroType.Kind = self.readerTypes[reader].kind
    guard Self.reads(kind, self.writerTypes[writer].kind) else {
      let names: [String] = [self.readerTypes[reader], self.writerTypes[writer]].map {
        $0.kind.isNamed ? "\($0.kind.rawValue) \($0.label)" : $0.label
      }
      return [Finding("TYPE_MISMATCH", "the reader's \(names[0]) cannot read the writer's \(names[1])")]
    }
    if kind == .array || kind == .map {
      var findings: [Finding] = try self.compare(
        self.readerTypes[reader].children[0], self.writerTypes[writer].children[0], depth: depth + 1)
      for index in findings.indices { findings[index].failure = findings[index].failure.within(item: "") }
      return findings
    }
    guard kind.isNamed else { return [] }
    let pair: Int = reader * self.writerTypes.count + writer
    if let known: [Finding] = self.results[pair] { return known }
    let start: Int = self.assumed.count
    self.assumed.append(pair)
    self.results[pair] = []
    let findings: [Finding] = try self.attributes(reader, writer) + self.fields(reader, writer, depth: depth)
    if !findings.isEmpty {
      while self.assumed.count > start { self.results[self.assumed.removeLast()] = nil }
      self.results[pair] = findings
    }
    return findings
  }

  private mutating func attributes(_ readerIndex: Int, _ writerIndex: Int) throws(AvroFailure) -> [Finding] {
    let (reader, writer): (AvroType, AvroType) = (self.readerTypes[readerIndex], self.writerTypes[writerIndex])
    var findings: [Finding] = []
    if try !self.namesMatch(readerIndex, writerIndex) {
      findings.append(Finding("NAME_MISMATCH", "the reader's \(reader.label) has no alias for the writer's \(writer.label)"))
    }
    if reader.size != writer.size {
      findings.append(Finding("FIXED_SIZE_MISMATCH", "the reader's size is \(reader.size) and the writer's is \(writer.size)"))
    }
    for symbol in writer.symbols { try self.charge(1 + symbol.utf8.count / 64) }
    let missing: [String] = writer.symbols.filter { reader.positions[$0] == nil }
    if !missing.isEmpty, reader.defaultSymbol == nil {
      let list: String = AvroFailure.excerpt(missing.joined(separator: ", "))
      findings.append(Finding("MISSING_ENUM_SYMBOLS", "the reader's \(reader.label) has no default and lacks \(list)"))
    }
    return findings
  }

  private mutating func fields(_ reader: Int, _ writer: Int, depth: Int) throws(AvroFailure) -> [Finding] {
    var findings: [Finding] = []
    for field in self.readerTypes[reader].fields {
      let names: [String] = [field.name] + field.aliases
      for name in names { try self.charge(1 + name.utf8.count / 64) }
      let sources: [Int] = names.compactMap { self.writerTypes[writer].positions[$0] }
      let start: Int = findings.count
      if sources.contains(where: { $0 != sources[0] }) {
        findings.append(Finding(Incompatibility.undecidable, "the field's name and aliases match several fields of the writer"))
      } else if let source: Int = sources.first {
        findings += try self.compare(field.type, self.writerTypes[writer].fields[source].type, depth: depth + 1)
      } else if field.defaultValue == nil {
        findings.append(Finding("READER_FIELD_MISSING_DEFAULT_VALUE", "the writer lacks the field, and the reader has no default for it"))
      }
      for index in start..<findings.count { findings[index].failure = findings[index].failure.within(field: field.name) }
      if findings.count >= Self.findingsMax { break }
    }
    return findings
  }
}
