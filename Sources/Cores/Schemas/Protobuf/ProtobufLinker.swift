import Base

/// Loads files in the order of their imports: declares and resolves their names, and builds the type table.
struct ProtobufLinker: Sendable {
  /// Has the files that define options, which a schema may use without an import.
  static let base: Result<ProtobufLinker, SchemaError> = Result { () throws(SchemaError) in
    var linker: ProtobufLinker = ProtobufLinker()
    _ = try linker.file(at: "confluent/meta.proto")
    return linker
  }

  private(set) var tree: ProtobufTree = ProtobufTree()
  private(set) var table: ProtobufTypeTable = ProtobufTypeTable()
  private var symbols: ProtobufSymbols = ProtobufSymbols()
  private var fileByPath: [String: Int] = [:]
  private var builtInFiles: Set<Int> = []
  private var publicImports: [Int: [Int]] = [:]

  /// Nil for .proto text, which always has a character that base64 lacks.
  static func descriptor(in text: String) -> [UInt8]? {
    if text.utf8.contains(UInt8(ascii: ";")) { return nil }
    return Base64Text.decode(String(decoding: text.utf8.filter { $0 != 0x0A && $0 != 0x0D }, as: UTF8.self)).flatMap {
      $0.isEmpty ? nil : $0
    }
  }

  /// A reference replaces a built-in file, except for those of google/protobuf.
  mutating func add(_ reference: ReferencedSchema) throws(SchemaError) {
    if reference.name.hasPrefix("google/protobuf/"), ProtobufBuiltIns.text(of: reference.name) != nil { return }
    do {
      self.fileByPath[reference.name] = try self.load(reference.text).lowerBound
    } catch {
      throw SchemaError("reference \(reference.name): \(error)")
    }
  }

  /// Loads the schema itself, and gives its type names and options one spelling. Returns the ID of the file.
  mutating func addMain(_ text: String) throws(SchemaError) -> Int {
    let ids: Range<Int> = try self.load(text)
    for id in ids {
      let node: ProtobufNode = self.tree.nodes[id]
      if node.target != 0, node.kind != .dependency { self.tree.nodes[id].typeName = try self.spelling(of: node.target, at: node) }
      if node.extendee != 0 { self.tree.nodes[id].extendeeName = try self.spelling(of: node.extendee, at: node) }
      (self.tree.nodes[id].options, self.tree.nodes[id].optionBytes) = try self.options(of: id, keepsUnknown: true)
    }
    return ids.lowerBound
  }

  private mutating func file(at path: String) throws(SchemaError) -> Int {
    if let id: Int = self.fileByPath[path] { return id }
    guard let text: String = ProtobufBuiltIns.text(of: path) else { throw SchemaError("the import '\(path.prefix(200))' has no reference") }
    self.builtInFiles.insert(self.tree.nodes.count)
    let id: Int = try self.load(text).lowerBound
    self.fileByPath[path] = id
    return id
  }

  /// Returns the nodes of the file. After an error the linker is unusable.
  private mutating func load(_ text: String) throws(SchemaError) -> Range<Int> {
    guard text.utf8.count <= SchemaLimits.textBytesMax else {
      throw SchemaError("the schema is larger than \(SchemaLimits.textBytesMax) bytes")
    }
    let file: Int = try self.tree.add(.file, "", to: 0)
    // Swapping avoids a copy of the tree for each file.
    if let bytes: [UInt8] = Self.descriptor(in: text) {
      var reader: ProtobufDescriptorReader = ProtobufDescriptorReader(tree: ProtobufTree())
      swap(&reader.tree, &self.tree)
      try reader.read(bytes, file: file)
      swap(&reader.tree, &self.tree)
    } else {
      var parser: ProtobufParser = ProtobufParser(tree: ProtobufTree(), lexer: try ProtobufLexer(Array(text.utf8)))
      swap(&parser.tree, &self.tree)
      try parser.parse(file: file)
      swap(&parser.tree, &self.tree)
    }
    let ids: Range<Int> = file..<self.tree.nodes.count
    let visible: Set<Int> = try self.loadImports(of: file)
    try self.declarePackage(of: file)
    for id in ids.dropFirst() { try self.declare(id) }
    var features: [Int: ProtobufFeatures] = [:]
    for id in ids {
      try self.resolve(id, visible: visible)
      let inherited: ProtobufFeatures = features[self.tree.nodes[id].parent] ?? ProtobufFeatures(self.tree.syntax(of: id))
      features[id] = inherited.applying(try self.options(of: id, keepsUnknown: false).list)
    }
    try self.table.add(ids, of: &self.tree, features: features)
    return ids
  }

  /// Returns the files whose types this one may use. Drops duplicate imports, which descriptor pools reject.
  private mutating func loadImports(of file: Int) throws(SchemaError) -> Set<Int> {
    var (visible, pending, kept): (Set<Int>, [Int], [Int]) = ([file], [], [])
    for id in self.tree.nodes[file].children {
      if self.tree.nodes[id].kind == .dependency {
        let target: Int = try self.file(at: self.tree.nodes[id].name)
        guard visible.insert(target).inserted else { continue }
        self.tree.nodes[id].target = target
        pending.append(target)
        if self.tree.nodes[id].label == .public { self.publicImports[file, default: []].append(target) }
      }
      kept.append(id)
    }
    self.tree.nodes[file].children = kept
    while let next: Int = pending.popLast() {
      for target in self.publicImports[next] ?? [] {
        try self.symbols.spend(1)
        if visible.insert(target).inserted { pending.append(target) }
      }
    }
    return visible
  }

  private mutating func declarePackage(of file: Int) throws(SchemaError) {
    guard !self.tree.nodes[file].name.isEmpty else { return }
    var scope: Int = 0
    for name in ProtobufSymbols.components(self.tree.nodes[file].name) {
      if let id: Int = self.symbols[scope, name], self.tree.nodes[id].kind == .package {
        scope = id
      } else {
        scope = try self.tree.add(.package, name, to: scope)
        try self.declare(scope)
      }
    }
    self.tree.nodes[file].scope = scope
  }

  private mutating func declare(_ id: Int) throws(SchemaError) {
    let node: ProtobufNode = self.tree.nodes[id]
    // The constants of an enum are its siblings.
    let isOutside: Bool = node.parent != 0 && node.parent == node.file || node.kind == .constant
    let scope: Int = isOutside ? self.tree.nodes[node.parent].scope : node.parent
    self.tree.nodes[id].scope = scope
    self.tree.nodes[id].fullName = self.tree.nodes[scope].fullName
    if [.dependency, .reservedRange, .reservedName, .extensionRange, .argument].contains(node.kind) { return }
    let fullName: String = scope == 0 ? node.name : self.tree.nodes[scope].fullName + "." + node.name
    guard fullName.utf8.count <= ProtobufTree.nameBytesMax else {
      throw SchemaError("a name is longer than \(ProtobufTree.nameBytesMax) bytes")
    }
    guard ProtobufLexer.isIdentifier(node.name) else { throw SchemaError("'\(fullName)' is not a valid name") }
    try self.symbols.spend(fullName.utf8.count / 8)
    // Serializers also register the built-in files, whose declarations then replace ours.
    if let other: Int = self.symbols[scope, node.name], !self.builtInFiles.contains(self.tree.nodes[other].file) {
      throw SchemaError("\(fullName) is already defined")
    }
    self.symbols[scope, node.name] = id
    self.tree.nodes[id].fullName = fullName
  }

  private mutating func resolve(_ id: Int, visible: Set<Int>) throws(SchemaError) {
    let node: ProtobufNode = self.tree.nodes[id]
    if node.kind == .extensionField {
      self.tree.nodes[id].extendee = try self.type(node.extendeeName, at: node, allowsEnum: false, visible: visible)
    }
    guard node.kind == .field || node.kind == .extensionField || node.kind == .argument, node.fieldKind.isNamed else { return }
    let target: Int = try self.type(
      node.typeName, at: node, allowsEnum: node.kind != .argument && node.fieldKind != .group, visible: visible)
    self.tree.nodes[id].target = target
    if node.fieldKind != .group { self.tree.nodes[id].fieldKind = self.tree.nodes[target].kind == .message ? .message : .enumeration }
  }

  private mutating func type(_ name: String, at node: ProtobufNode, allowsEnum: Bool, visible: Set<Int>) throws(SchemaError) -> Int {
    let tree: ProtobufTree = self.tree
    let found: Int? = try self.symbols.find(name, from: node.scope, in: tree) {
      (tree.nodes[$0].kind == .message || allowsEnum && tree.nodes[$0].kind == .enumeration) && visible.contains(tree.nodes[$0].file)
    }
    guard let found else { throw SchemaError("\(node.fullName): the type '\(name.prefix(200))' is not defined or not imported") }
    return found
  }

  /// The name that people write: relative within the package, full outside it, and with a leading dot only where it is needed.
  private mutating func spelling(of target: Int, at node: ProtobufNode) throws(SchemaError) -> String {
    let fullName: String = self.tree.nodes[target].fullName
    var candidates: [[String]] = [ProtobufSymbols.components(fullName)]
    if self.tree.nodes[self.tree.nodes[target].file].scope == self.tree.nodes[node.file].scope {
      let here: [String] = ProtobufSymbols.components(self.tree.nodes[node.scope].fullName)
      let shared: Int = zip(candidates[0].dropLast(), here).prefix { $0 == $1 }.count
      candidates.insert(Array(candidates[0].dropFirst(shared)), at: 0)
    }
    let keywords: [String] = ["message", "enum", "oneof", "extend", "extensions", "reserved", "group", "map"]
    for parts in candidates where !keywords.contains(parts[0]) && ProtobufLabel(rawValue: parts[0]) == nil {
      let name: String = parts.joined(separator: ".")
      let found: Int? = try self.symbols.find(name, from: node.scope, in: self.tree, isStrict: true) { $0 == target }
      if found != nil, ProtobufKind(scalar: parts[0]) == nil { return name }
    }
    return "." + fullName
  }

  private mutating func options(of id: Int, keepsUnknown: Bool) throws(SchemaError) -> (list: [ProtobufOption], bytes: [UInt8]) {
    // This value holds the tree, which a change during its lifetime would copy.
    let options: ProtobufOptions = try ProtobufOptions(of: id, in: self.tree, table: self.table, symbols: &self.symbols)
    return (keepsUnknown ? options.known + options.unknown : options.known, options.bytes)
  }
}
