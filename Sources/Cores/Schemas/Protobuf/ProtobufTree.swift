/// The declarations of a schema and its imports, from text or from descriptors. A node's ID is its index, which is above its parent's.
struct ProtobufTree {
  static let nodeCountMax: Int = 200_000
  /// Of a name with its package and enclosing messages.
  static let nameBytesMax: Int = 512
  static let fieldNumberMax: Int = (1 << 29) - 1

  /// Node 0 is the root package.
  var nodes: [ProtobufNode] = [ProtobufNode(kind: .package, name: "", parent: 0, depth: 0)]

  @discardableResult
  mutating func add(_ kind: ProtobufNode.Kind, _ name: String, to parent: Int) throws(SchemaError) -> Int {
    let depth: Int = kind == .file ? 0 : self.nodes[parent].depth + (kind == .message || kind == .package ? 1 : 0)
    guard depth <= SchemaLimits.nestingMax else { throw SchemaError("names are nested more than \(SchemaLimits.nestingMax) deep") }
    guard self.nodes.count < Self.nodeCountMax else { throw SchemaError("more than \(Self.nodeCountMax) declarations") }
    let id: Int = self.nodes.count
    self.nodes.append(ProtobufNode(kind: kind, name: name, parent: parent, depth: depth))
    self.nodes[id].file = kind == .file ? id : self.nodes[parent].file
    self.nodes[parent].children.append(id)
    return id
  }

  func children(_ kind: ProtobufNode.Kind, of id: Int) -> [Int] { self.nodes[id].children.filter { self.nodes[$0].kind == kind } }

  func isMapEntry(_ id: Int) -> Bool { self.nodes[id].owner.map { self.nodes[$0].fieldKind != .group } ?? false }

  /// The map entries that the parser put behind a message which the text declares after them.
  func movedEntryCount(in id: Int) -> Int {
    let messages: [Int] = self.children(.message, of: id)
    guard let last: Int = messages.lastIndex(where: { !self.isMapEntry($0) }) else { return 0 }
    return messages[last...].count { $0 < messages[last] }
  }

  func syntax(of id: Int) -> ProtobufSyntax { self.nodes[self.nodes[id].file].syntax }

  /// What `max` means in the ranges of a message or an enum.
  func numberMax(in id: Int) -> Int { self.nodes[id].kind == .enumeration ? Int(Int32.max) : Self.fieldNumberMax }

  static func camelCase(_ name: String) -> String {
    var bytes: [UInt8] = []
    var previous: UInt8 = 0
    for byte in name.utf8 {
      if byte != UInt8(ascii: "_") { bytes.append(previous == UInt8(ascii: "_") && byte &- 0x61 < 26 ? byte - 0x20 : byte) }
      previous = byte
    }
    return String(decoding: bytes, as: UTF8.self)
  }

  static func entryName(ofMap name: String) -> String { Self.camelCase("_" + name) + "Entry" }
}

/// One declaration. Each kind uses only some of the properties.
struct ProtobufNode {
  enum Kind {
    case package, file, dependency, message, field, extensionField, oneof, enumeration, constant
    case reservedRange, reservedName, extensionRange, service, method, argument
  }

  let kind: Kind
  /// A file has the name of its package.
  var name: String
  let parent: Int
  let depth: Int
  var file: Int = 0
  var children: [Int] = []
  var syntax: ProtobufSyntax = .proto2
  /// The keyword before the declaration.
  var label: ProtobufLabel?
  var number: Int = 0
  /// The inclusive end of a range.
  var last: Int = 0
  /// A field of an enum type has `message` until it is linked.
  var fieldKind: ProtobufKind = .message
  var typeName: String = ""
  var extendeeName: String = ""
  var oneof: Int?
  var jsonName: String?
  var defaultValue: ProtobufOption.Value?
  var options: [ProtobufOption] = []
  var optionBytes: [UInt8] = []

  // Set by the linker.
  var fullName: String = ""
  /// The package or message in which the name is declared.
  var scope: Int = 0
  /// The node that `typeName` or an import refers to.
  var target: Int = 0
  var extendee: Int = 0
  /// The field that declares this map entry or group.
  var owner: Int?
  /// The index of a message or an enum in the type table.
  var type: Int = 0
}

enum ProtobufSyntax: String {
  case proto2, proto3
  case edition2023 = "2023"
  case edition2024 = "2024"

  var isEdition: Bool { self != .proto2 && self != .proto3 }
}

enum ProtobufLabel: String {
  case optional, required, repeated
  case `public`, weak, option
  case local, export
  case stream
}

/// An option, or a field within the value of one. A list is a run of options with the same path.
struct ProtobufOption: Sendable {
  static let nestingMax: Int = 16

  enum Value: Sendable {
    /// An identifier or a number.
    case word(String)
    case string([UInt8])
    case message([ProtobufOption])
  }

  /// Never empty. The name of an extension is in square brackets.
  var path: [String]
  var value: Value
}
