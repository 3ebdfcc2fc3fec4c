/// Checks resolved declarations, and turns them into the types that the codecs use.
struct ProtobufTypeTable {
  private(set) var types: [ProtobufType] = []
  private(set) var messageByName: [String: Int] = [:]
  /// Sorted, by the index of the type.
  private var extensionRanges: [Int: [ClosedRange<Int>]] = [:]

  /// Adds the nodes of one file.
  mutating func add(_ ids: Range<Int>, of tree: inout ProtobufTree, features: [Int: ProtobufFeatures]) throws(SchemaError) {
    // Fields need their types, and extensions follow the declared fields.
    for kind: ProtobufNode.Kind in [.enumeration, .message, .field, .extensionField] {
      var members: [Int] = ids.filter { tree.nodes[$0].kind == kind }
      if kind == .field { members.sort { tree.nodes[$0].number < tree.nodes[$1].number } }
      for id in members {
        guard let own: ProtobufFeatures = features[id] else { continue }
        do {
          if kind == .enumeration || kind == .message { try self.addType(id, &tree, own) } else { try self.addField(id, &tree, own) }
        } catch {
          throw SchemaError("\(tree.nodes[id].fullName): \(error)")
        }
      }
    }
    for id in ids where tree.nodes[id].kind == .message {
      let index: Int = tree.nodes[id].type
      self.types[index].nested = tree.children(.message, of: id).map { tree.nodes[$0].type }
      self.types[index].movedEntryCount = tree.movedEntryCount(in: id)
      self.types[index].wellKnown = ProtobufWellKnown(self.types[index])
    }
  }

  private mutating func addType(_ id: Int, _ tree: inout ProtobufTree, _ features: ProtobufFeatures) throws(SchemaError) {
    let node: ProtobufNode = tree.nodes[id]
    let package: Int = tree.nodes[node.file].name.utf8.count
    var type: ProtobufType = ProtobufType(
      fullName: node.fullName, localName: String(node.fullName.dropFirst(package == 0 ? 0 : package + 1)), isMapEntry: features.isMapEntry,
      isClosed: features.isClosed)
    try Self.checkMembers(of: id, in: tree)
    if node.kind == .message {
      if features.isMapEntry { try Self.checkEntry(node.children.map { tree.nodes[$0] }) }
      self.messageByName[node.fullName] = self.types.count
      self.extensionRanges[self.types.count] = try Self.ranges([.extensionRange], of: id, in: tree)
    } else {
      let constants: [Int] = tree.children(.constant, of: id)
      guard let first: Int = constants.first else { throw SchemaError("an enum needs at least one value") }
      guard features.isClosed || tree.nodes[first].number == 0 else { throw SchemaError("the first value of an open enum must be 0") }
      for constant in constants {
        let (name, number): (String, Int) = (tree.nodes[constant].name, tree.nodes[constant].number)
        let other: String? = type.constantByNumber[number]
        if let other, !features.allowsAlias { throw SchemaError("\(name) has the number of \(other), but allow_alias is not set") }
        type.constantByNumber[number] = other ?? name
        type.constantByName[name] = number
      }
      if node.fullName == "google.protobuf.NullValue" { type.wellKnown = .null }
    }
    tree.nodes[id].type = self.types.count
    self.types.append(type)
  }

  private mutating func addField(_ id: Int, _ tree: inout ProtobufTree, _ features: ProtobufFeatures) throws(SchemaError) {
    var node: ProtobufNode = tree.nodes[id]
    let (type, holder): (Int, Int) = (tree.nodes[node.target].type, tree.nodes[node.kind == .field ? node.parent : node.extendee].type)
    let isMap: Bool = node.fieldKind.isMessage && self.types[type].isMapEntry
    try Self.checkField(node, syntax: tree.syntax(of: id))
    if isMap || node.fieldKind == .group { try Self.adoptType(of: id, isMap: isMap, in: &tree) }
    if node.fieldKind == .message, features.isDelimited, !isMap, !self.types[holder].isMapEntry { node.fieldKind = .group }
    if node.label == nil, features.isRequired { node.label = .required }
    let isPlain: Bool = node.label == nil && node.oneof == nil && node.kind == .field && !node.fieldKind.isMessage
    let field: ProtobufField = ProtobufField(
      node, type: type, oneof: node.oneof.map { tree.nodes[$0].name }, isPacked: features.isPacked && node.fieldKind.isPackable,
      omitsZero: isPlain && features.isImplicit && !self.types[holder].isMapEntry)
    if let literal: ProtobufOption.Value = node.defaultValue {
      guard !field.isRepeated, !features.isImplicit, let value: ProtobufValue = ProtobufLiteral.value(literal, of: field, in: self.types)
      else {
        throw SchemaError("the default value is invalid or not allowed")
      }
      if field.kind != .enumeration { tree.nodes[id].defaultValue = ProtobufLiteral.literal(value, of: field, in: self.types) }
    }
    // Unrelated files often use one number for their custom options.
    let isOption: Bool = field.isExtension && self.types[holder].fullName.hasPrefix("google.protobuf.")
    if !isOption, let other: ProtobufField = self.types[holder].fieldByNumber[field.number] {
      throw SchemaError("the number \(field.number) is already used by \(other.name)")
    }
    if field.isExtension, !Self.contains(self.extensionRanges[holder] ?? [], field.number) {
      throw SchemaError("\(field.number) is not an extension number of \(self.types[holder].fullName)")
    }
    let jsonName: String = node.jsonName ?? ProtobufTree.camelCase(node.name)
    if node.jsonName != nil, jsonName == ProtobufTree.camelCase(node.name) { tree.nodes[id].jsonName = nil }
    if !field.isExtension, self.types[holder].fieldByName[jsonName] == nil { self.types[holder].fieldByName[jsonName] = field }
    self.types[holder].fieldByName[field.name] = field
    self.types[holder].fieldByNumber[field.number] = field
    self.types[holder].fields.append(field)
    if field.label == .required { self.types[holder].requiredFields.append(field) }
  }

  private static func checkField(_ node: ProtobufNode, syntax: ProtobufSyntax) throws(SchemaError) {
    guard (1...ProtobufTree.fieldNumberMax).contains(node.number), !(19_000...19_999).contains(node.number) else {
      throw SchemaError("\(node.number) is not a valid field number")
    }
    if node.oneof != nil, node.label != nil { throw SchemaError("a field of a oneof cannot have a label") }
    if syntax == .proto2, node.oneof == nil, node.label == nil { throw SchemaError("proto2 needs 'optional', 'required' or 'repeated'") }
    if syntax != .proto2, node.label == .required || node.fieldKind == .group { throw SchemaError("'required' and 'group' need proto2") }
    if syntax.isEdition, node.label == .optional { throw SchemaError("editions have no 'optional'") }
  }

  /// A map entry or a group must be the message that the field's own syntax would declare.
  private static func adoptType(of id: Int, isMap: Bool, in tree: inout ProtobufTree) throws(SchemaError) {
    let node: ProtobufNode = tree.nodes[id]
    let type: ProtobufNode = tree.nodes[node.target]
    let isList: Bool = node.kind == .field && node.label == .repeated && node.fieldKind == .message
    let matches: Bool = isMap ? isList && type.name == ProtobufTree.entryName(ofMap: node.name) : node.name == type.name.lowercased()
    guard matches, type.parent == node.parent, type.owner == nil else {
      throw SchemaError("\(type.name) is not this field's map entry or group")
    }
    tree.nodes[node.target].owner = id
  }

  private static func checkEntry(_ members: [ProtobufNode]) throws(SchemaError) {
    guard members.map({ "\($0.name) \($0.number)" }) == ["key 1", "value 2"],
      members.allSatisfy({ $0.kind == .field && $0.label ?? .optional == .optional })
    else { throw SchemaError("a map entry must have only the fields key = 1 and value = 2") }
    let key: ProtobufKind = members[0].fieldKind
    if key.isNamed || [.float, .double, .bytes].contains(key) { throw SchemaError("a map key must be an integer, a bool or a string") }
  }

  private static func checkMembers(of id: Int, in tree: ProtobufTree) throws(SchemaError) {
    let ranges: [ClosedRange<Int>] = try Self.ranges([.reservedRange, .extensionRange], of: id, in: tree)
    let reserved: Set<String> = Set(tree.children(.reservedName, of: id).map { tree.nodes[$0].name })
    let used: Set<Int> = Set(tree.nodes[id].children.compactMap { tree.nodes[$0].oneof })
    for child in tree.nodes[id].children {
      let node: ProtobufNode = tree.nodes[child]
      if node.kind == .oneof, !used.contains(child) { throw SchemaError("the oneof \(node.name) has no fields") }
      guard node.kind == .field || node.kind == .constant else { continue }
      if reserved.contains(node.name) { throw SchemaError("the name \(node.name) is reserved") }
      if Self.contains(ranges, node.number) { throw SchemaError("\(node.name) uses the reserved number \(node.number)") }
    }
  }

  private static func ranges(_ kinds: [ProtobufNode.Kind], of id: Int, in tree: ProtobufTree) throws(SchemaError) -> [ClosedRange<Int>] {
    var ranges: [ClosedRange<Int>] = []
    var previous: Int = tree.nodes[id].kind == .message ? 0 : Int.min
    for child in kinds.flatMap({ tree.children($0, of: id) }).sorted(by: { tree.nodes[$0].number < tree.nodes[$1].number }) {
      let (first, last): (Int, Int) = (tree.nodes[child].number, tree.nodes[child].last)
      guard previous < first, first <= last, last <= tree.numberMax(in: id) else {
        throw SchemaError("the range \(first) to \(last) is invalid or overlaps another")
      }
      ranges.append(first...last)
      previous = last
    }
    return ranges
  }

  private static func contains(_ ranges: [ClosedRange<Int>], _ number: Int) -> Bool {
    var (low, high): (Int, Int) = (0, ranges.count)
    while low < high {
      let middle: Int = (low + high) / 2
      if ranges[middle].upperBound < number { low = middle + 1 } else { high = middle }
    }
    return low < ranges.count && ranges[low].contains(number)
  }
}

/// The options that change how a declaration is checked or encoded.
struct ProtobufFeatures {
  var isImplicit: Bool
  var isPacked: Bool
  var isClosed: Bool
  var isDelimited: Bool = false
  var isRequired: Bool = false
  var isMapEntry: Bool = false
  var allowsAlias: Bool = false

  init(_ syntax: ProtobufSyntax) {
    (self.isImplicit, self.isPacked, self.isClosed) = (syntax == .proto3, syntax != .proto2, syntax == .proto2)
  }

  /// The features of a child with these options.
  func applying(_ options: [ProtobufOption]) -> ProtobufFeatures {
    var result: ProtobufFeatures = self
    for option in options {
      switch (option.path[0], option.value) {
      case ("features", .message(let members)): result = result.applying(members)
      case ("packed", .word(let word)), ("repeated_field_encoding", .word(let word)): result.isPacked = word == "true" || word == "PACKED"
      case ("field_presence", .word(let word)): (result.isImplicit, result.isRequired) = (word == "IMPLICIT", word == "LEGACY_REQUIRED")
      case ("enum_type", .word(let word)): result.isClosed = word == "CLOSED"
      case ("message_encoding", .word(let word)): result.isDelimited = word == "DELIMITED"
      case ("map_entry", .word(let word)): result.isMapEntry = word == "true"
      case ("allow_alias", .word(let word)): result.allowsAlias = word == "true"
      default: break
      }
    }
    return result
  }
}
