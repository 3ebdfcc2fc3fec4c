/// Writes a linked file as .proto text in Confluent's layout.
struct ProtobufPrinter {
  struct Style: OptionSet {
    /// Sorts members and qualifies every type name.
    static let normalizes: Style = Style(rawValue: 1)
    /// A map entry that precedes a message stays explicit. The parser puts those of `map<K, V>` last, which would change the indexes.
    static let keepsEntries: Style = Style(rawValue: 2)
    /// Maps that follow several nested messages stay behind them, where they leave no doubt. See `ProtobufIndexes`.
    static let keepsMapsLast: Style = Style(rawValue: 4)

    let rawValue: UInt8
  }

  private let tree: ProtobufTree
  private let style: Style
  private var output: [UInt8] = []
  private var indentation: Int = 0
  /// The entry types that are written as `map<K, V>`.
  private var collapsed: Set<Int> = []

  private init(tree: ProtobufTree, style: Style) { (self.tree, self.style) = (tree, style) }

  private var normalizes: Bool { self.style.contains(.normalizes) }

  static func text(of file: Int, in tree: ProtobufTree, _ style: Style) throws(SchemaError) -> String {
    var printer: ProtobufPrinter = ProtobufPrinter(tree: tree, style: style)
    printer.file(file)
    guard !printer.isFull else { throw SchemaError("the formatted schema is larger than \(SchemaLimits.textBytesMax) bytes") }
    return String(decoding: printer.output, as: UTF8.self)
  }

  private var isFull: Bool { self.output.count > SchemaLimits.textBytesMax }

  private mutating func write(_ text: String) {
    guard !self.isFull else { return }
    // As in Confluent's text, the blank lines of a nested block have the indentation of its first line.
    if self.output.last == 0x0A { self.output += repeatElement(0x20, count: 2 * max(0, self.indentation - (text == "\n" ? 1 : 0))) }
    self.output += text.utf8
  }

  private mutating func open(_ text: String) {
    self.write(text)
    self.indentation += 1
  }

  private mutating func close(_ text: String) {
    self.indentation -= 1
    self.write(text)
  }

  private func sorted(_ ids: [Int]) -> [Int] {
    let nodes: [ProtobufNode] = self.tree.nodes
    return self.normalizes ? ids.sorted { (nodes[$0].number, nodes[$0].name) < (nodes[$1].number, nodes[$1].name) } : ids
  }

  private func members(_ kind: ProtobufNode.Kind, of id: Int) -> [Int] { self.sorted(self.tree.children(kind, of: id)) }
  private func label(_ id: Int) -> String { self.tree.nodes[id].label.map { $0.rawValue + " " } ?? "" }
  private func quoted(_ bytes: [UInt8]) -> String {
    "\"\(String(decoding: ProtobufLiteral.escape(bytes, keepsUTF8: true), as: UTF8.self))\""
  }

  private func typeName(_ id: Int) -> String {
    guard self.tree.nodes[id].fieldKind.isNamed else { return self.tree.nodes[id].fieldKind.name }
    return self.normalizes ? "." + self.tree.nodes[self.tree.nodes[id].target].fullName : self.tree.nodes[id].typeName
  }

  private mutating func file(_ id: Int) {
    let node: ProtobufNode = self.tree.nodes[id]
    if !self.normalizes || node.syntax != .proto2 || node.children.isEmpty {
      self.write("\(node.syntax.isEdition ? "edition" : "syntax") = \"\(node.syntax.rawValue)\";\n")
    }
    if !node.name.isEmpty { self.write("package \(node.name);\n") }
    let imports: [Int] = self.members(.dependency, of: id)
    let labels: [ProtobufLabel?] = [nil, .public, .weak, .option]
    self.section(labels.flatMap { label in imports.filter { self.tree.nodes[$0].label == label } })
    self.optionStatements(of: id)
    self.types(in: id)
    self.extensions(in: id)
    self.section(self.tree.children(.service, of: id))
  }

  private mutating func section(_ ids: [Int], startsLine: Bool = true) {
    if startsLine, !ids.isEmpty { self.write("\n") }
    for id in ids where !self.isFull {
      switch self.tree.nodes[id].kind {
      case .message:
        self.write("\(self.label(id))message \(self.tree.nodes[id].name)")
        self.messageBody(id)
      case .field, .extensionField:
        self.field(id)
        if self.tree.nodes[id].fieldKind == .group { self.messageBody(self.tree.nodes[id].target) } else { self.write(";\n") }
      case .enumeration: self.enumeration(id)
      case .service: self.block("service", id, members: self.tree.nodes[id].children)
      default: self.statement(id)
      }
    }
  }

  private mutating func block(_ keyword: String, _ id: Int, members: [Int]) {
    self.open("\(keyword) \(self.tree.nodes[id].name) {")
    self.optionStatements(of: id)
    self.section(members)
    self.close("}\n")
  }

  /// A group stands among the messages, with its `oneof` or `extend`, to keep their indexes.
  private mutating func types(in id: Int) {
    let messages: [Int] = self.tree.children(.message, of: id).filter { !self.collapsed.contains($0) }
    let enumerations: [Int] = self.tree.children(.enumeration, of: id)
    var fieldsByOneof: [Int?: [Int]] = Dictionary(grouping: self.tree.children(.field, of: id)) { self.tree.nodes[$0].oneof }
    if !messages.isEmpty || !enumerations.isEmpty { self.write("\n") }
    for message in messages {
      let declaration: Int = self.tree.isMapEntry(message) ? message : self.tree.nodes[message].owner ?? message
      if let oneof: Int = self.tree.nodes[declaration].oneof {
        if let members: [Int] = fieldsByOneof.removeValue(forKey: oneof) { self.block("oneof", oneof, members: members) }
      } else if self.tree.nodes[declaration].kind == .extensionField {
        self.extend([declaration])
      } else {
        self.section([declaration], startsLine: false)
      }
    }
    self.section(enumerations, startsLine: false)
  }

  /// Returns whether the maps follow the messages.
  private mutating func collapseEntries(in id: Int) -> Bool {
    let messages: [Int] = self.tree.children(.message, of: id)
    let last: [Int] = messages.reversed().prefix(while: self.tree.isMapEntry)
    let entries: [Int] = self.style.contains(.keepsEntries) ? last : messages.filter(self.tree.isMapEntry)
    self.collapsed.formUnion(entries)
    return self.style.contains(.keepsMapsLast) && messages.count - entries.count > 1 && entries.count == last.count
      && self.tree.movedEntryCount(in: id) == 0
  }

  private func isGroup(_ field: Int) -> Bool { self.tree.nodes[field].fieldKind == .group }

  private mutating func messageBody(_ id: Int) {
    let fields: [Int] = self.members(.field, of: id)
    let hasMapsLast: Bool = self.collapseEntries(in: id)
    let last: Set<Int> = Set(fields.filter { hasMapsLast && self.collapsed.contains(self.tree.nodes[$0].target) })
    self.open(" {")
    self.section(self.members(.reservedRange, of: id) + self.members(.reservedName, of: id))
    self.optionStatements(of: id)
    self.section(fields.filter { self.tree.nodes[$0].oneof == nil && !self.isGroup($0) && !last.contains($0) })
    let oneofs: [(key: Int, ids: [Int])] = self.grouped(fields) { $0.oneof }.filter { !$0.ids.contains(where: self.isGroup) }
    if !oneofs.isEmpty { self.write("\n") }
    for oneof in oneofs { self.block("oneof", oneof.key, members: oneof.ids) }
    self.section(self.members(.extensionRange, of: id))
    self.extensions(in: id)
    self.types(in: id)
    self.section(fields.filter(last.contains))
    self.close("}\n")
  }

  /// In the order of each key's first use.
  private func grouped(_ ids: [Int], by key: (ProtobufNode) -> Int?) -> [(key: Int, ids: [Int])] {
    var groups: [(key: Int, ids: [Int])] = []
    var places: [Int: Int] = [:]
    for id in ids {
      guard let key: Int = key(self.tree.nodes[id]) else { continue }
      let place: Int = places[key] ?? groups.count
      if places.updateValue(place, forKey: key) == nil { groups.append((key, [])) }
      groups[place].ids.append(id)
    }
    return groups
  }

  private mutating func extensions(in id: Int) {
    let blocks: [(key: Int, ids: [Int])] = self.grouped(self.tree.children(.extensionField, of: id)) {
      $0.fieldKind == .group ? nil : $0.extendee
    }
    if !blocks.isEmpty { self.write("\n") }
    for block in blocks { self.extend(block.ids) }
  }

  private mutating func extend(_ fields: [Int]) {
    let first: ProtobufNode = self.tree.nodes[fields[0]]
    self.open("extend \(self.normalizes ? "." + self.tree.nodes[first.extendee].fullName : first.extendeeName) {")
    self.section(self.sorted(fields))
    self.close("}\n")
  }

  private mutating func enumeration(_ id: Int) {
    self.open("\(self.label(id))enum \(self.tree.nodes[id].name) {\n")
    self.section(self.members(.reservedRange, of: id) + self.members(.reservedName, of: id), startsLine: false)
    self.optionStatements(of: id, startsLine: false)
    // The first constant is the default value, so it keeps its place.
    let constants: [Int] = self.tree.children(.constant, of: id)
    self.section([constants[0]] + self.sorted(Array(constants.dropFirst())), startsLine: false)
    self.close("}\n")
  }

  private mutating func field(_ id: Int) {
    let node: ProtobufNode = self.tree.nodes[id]
    if self.collapsed.contains(node.target) {
      self.write("map<\(self.tree.nodes[node.target].children.map(self.typeName).joined(separator: ", "))> \(node.name)")
    } else {
      self.write(
        self.label(id) + (node.fieldKind == .group ? "group \(self.tree.nodes[node.target].name)" : "\(self.typeName(id)) \(node.name)"))
    }
    self.write(" = \(node.number)")
    var options: [ProtobufOption] = node.options
    if let value: ProtobufOption.Value = node.defaultValue { options.append(ProtobufOption(path: ["default"], value: value)) }
    if let name: String = node.jsonName { options.append(ProtobufOption(path: ["json_name"], value: .string(Array(name.utf8)))) }
    self.optionList(options)
  }

  private mutating func statement(_ id: Int) {
    let node: ProtobufNode = self.tree.nodes[id]
    switch node.kind {
    case .dependency: self.write("import \(self.label(id))\(self.quoted(Array(node.name.utf8)))")
    case .constant: self.write("\(node.name) = \(node.number)")
    case .reservedName:
      let isBare: Bool = self.tree.syntax(of: id).isEdition && ProtobufLexer.isIdentifier(node.name)
      self.write("reserved \(isBare && node.name.utf8.count <= ProtobufTree.nameBytesMax ? node.name : self.quoted(Array(node.name.utf8)))")
    case .method:
      self.write("rpc \(node.name) (\(node.children.map { self.label($0) + self.typeName($0) }.joined(separator: ") returns (")))")
      guard !node.options.isEmpty else { break }
      self.open(" {")
      self.optionStatements(of: id)
      return self.close("};\n")
    default:
      self.write("\(node.kind == .reservedRange ? "reserved" : "extensions") \(node.number)")
      if node.last > node.number { self.write(node.last == self.tree.numberMax(in: node.parent) ? " to max" : " to \(node.last)") }
    }
    self.optionList(node.options)
    self.write(";\n")
  }

  private func ordered(_ options: [ProtobufOption]) -> [ProtobufOption] {
    guard self.normalizes, !self.isFull else { return options }
    let names: [Substring.UTF8View] = options.map { $0.path[0].utf8.dropFirst($0.path[0].hasPrefix("[") ? 1 : 0) }
    return options.indices.sorted { names[$0].lexicographicallyPrecedes(names[$1]) }.map { options[$0] }
  }

  private mutating func optionStatements(of id: Int, startsLine: Bool = true) {
    if startsLine, !self.tree.nodes[id].options.isEmpty { self.write("\n") }
    for option in self.ordered(self.tree.nodes[id].options) {
      self.write("option ")
      self.option(option)
      self.write(";\n")
    }
  }

  private mutating func optionList(_ options: [ProtobufOption]) {
    guard !options.isEmpty else { return }
    if options.count == 1 { self.write(" [") } else { self.open(" [\n") }
    for (index, option) in self.ordered(options).enumerated() {
      self.option(option)
      self.write(options.count == 1 ? "]" : index + 1 < options.count ? ",\n" : "\n")
    }
    if options.count > 1 { self.close("]") }
  }

  private mutating func option(_ option: ProtobufOption) {
    guard !self.isFull else { return }
    self.write(option.path.map { $0.hasPrefix("[") ? "(\($0.dropFirst().dropLast()))" : $0 }.joined(separator: ".") + " = ")
    self.value(option.value)
  }

  private mutating func value(_ value: ProtobufOption.Value) {
    switch value {
    case .word(let word): self.write(word)
    case .string(let bytes): self.write(self.quoted(bytes))
    case .message(let members):
      var rest: ArraySlice<ProtobufOption> = self.ordered(members)[...]
      self.open("{\n")
      while let path: [String] = rest.first?.path {
        let run: ArraySlice<ProtobufOption> = rest.prefix { $0.path == path }
        rest = rest[run.endIndex...]
        if run.count == 1 { self.write("\(path[0]): ") } else { self.open("\(path[0]): [\n") }
        for index in run.indices {
          self.value(run[index].value)
          if run.count > 1 { self.write(index + 1 < run.endIndex ? ",\n" : "\n") }
        }
        if run.count > 1 { self.close("]") }
        self.write(rest.isEmpty ? "\n" : ",\n")
      }
      self.close("}")
    }
  }
}
