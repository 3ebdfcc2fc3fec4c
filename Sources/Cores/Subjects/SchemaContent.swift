import JSON
import Schemas

/// One entry of a schema's `references`.
struct SchemaReference: Equatable {
  let name: String
  var subject: String
  var version: Int

  func target(from referrer: Subject) -> VersionKey {
    VersionKey(subject: Subject(self.subject, in: referrer.context), number: self.version)
  }

  static func == (a: Self, b: Self) -> Bool {
    a.version == b.version && a.name.hasSameBytes(as: b.name) && a.subject.hasSameBytes(as: b.subject)
  }
}

/// Everything that a schema ID stands for. Requests, responses and records all have it in the same members.
struct SchemaContent: Equatable {
  /// Not a `SchemaFormat`: a type from another registry's plug-in is still served.
  let type: String
  var text: String
  var references: [SchemaReference] = []
  var contract: DataContract

  /// Confluent's registry leaves empty strings out of its records.
  init(_ json: JSONValue, isStored: Bool = false) throws(RegistryError) {
    guard let text = json["schema"]?.asString else { throw .invalid("'schema' must be a string") }
    guard let type = (json.member("schemaType") ?? "").asString else { throw .invalid("'schemaType' must be a string") }
    guard let entries = (json.member("references") ?? .array([])).asArray else { throw .invalid("'references' must be an array") }
    (self.type, self.text) = (type.isEmpty ? SchemaFormat.avro.rawValue : type, text)
    self.contract = DataContract(metadata: json.member("metadata"), ruleSet: json.member("ruleSet"))
    for entry in entries {
      guard let name = entry["name"]?.asString ?? (isStored ? "" : nil), let subject = entry["subject"]?.asString,
        let version = entry["version"]?.asInt
      else {
        throw .invalid("a reference needs 'name', 'subject' and 'version'")
      }
      self.references.append(SchemaReference(name: name, subject: subject, version: version))
    }
  }

  var format: SchemaFormat? { SchemaFormat(rawValue: self.type) }

  var canBeInlined: Bool { self.format == .avro && !self.references.isEmpty }

  /// Whether the text is a Protobuf descriptor in base64, which clients other than Java's send.
  var isSerialized: Bool { self.format == .protobuf && !self.text.utf8.contains { " ;{\n".utf8.contains($0) } }

  var members: JSONMembers {
    var members: JSONMembers = [("schemaType", .string(self.type))]
    let entries: [JSONValue] = self.references.map {
      .object([("name", .string($0.name)), ("subject", .string($0.subject)), ("version", .int($0.version))])
    }
    if !entries.isEmpty { members.append(("references", .array(entries))) }
    if let metadata = self.contract.metadata { members.append(("metadata", metadata)) }
    if let ruleSet = self.contract.ruleSet { members.append(("ruleSet", ruleSet)) }
    members.append(("schema", .string(self.text)))
    return members
  }

  /// The bytes whose MD5 is the GUID. As in Confluent's registry, the type is not among them.
  var hashedBytes: [UInt8] {
    var bytes: [UInt8] = Array(self.text.utf8)
    for reference in self.references {
      bytes += reference.name.utf8
      bytes += reference.subject.utf8
      for shift in [24, 16, 8, 0] { bytes.append(UInt8(truncatingIfNeeded: reference.version >> shift)) }
    }
    return bytes + self.contract.hashedBytes
  }

  /// Whether the texts differ only in spaces and in the order of JSON's members. That needs no schema parser.
  func isReprint(of other: SchemaContent) -> Bool {
    func sorted(_ value: JSONValue) -> JSONValue {
      if value.asMembers != nil { return .object(value.sortedMembers.map { ($0, sorted($1)) }) }
      return value.asArray.map { .array($0.map(sorted)) } ?? value
    }
    func essence(_ text: String) -> [UInt8] { (try? JSONParser.parse(text)).map { sorted($0).bytes } ?? text.utf8.filter { $0 > 0x20 } }
    return self.text.hasSameBytes(as: other.text) || essence(self.text) == essence(other.text)
  }

  static func == (a: Self, b: Self) -> Bool {
    a.type == b.type && a.text.hasSameBytes(as: b.text) && a.references == b.references && a.contract == b.contract
  }
}

/// One version of a subject.
struct SchemaVersion {
  let key: VersionKey
  let id: Int
  let guid: String
  var content: SchemaContent
  /// The GUID in base64, if the record has it. Confluent's registry stores it when it encrypts metadata.
  var digest: String?
  var isDeleted: Bool = false

  var schemaID: SchemaID { SchemaID(context: self.key.subject.context, number: self.id) }
  /// What is remembered of the schema after hard deletion.
  var fingerprint: String { "\(self.content.type):\(self.guid)" }
  var readPermission: RegistryPermission { .read(subject: self.key.subject.description) }
  var keyMembers: JSONMembers { [("subject", .string(self.key.subject.description)), ("version", .int(self.key.number))] }

  var record: RegistryRecord {
    var members: JSONMembers = self.keyMembers
    members.append(("id", .int(self.id)))
    if let digest = self.digest { members.append(("md5", .string(digest))) }
    members += self.content.members
    members.append(("deleted", .bool(self.isDeleted)))
    return RecordKey.schema(self.key).record(members)
  }

  /// Applies the parameter `referenceFormat`.
  func qualified(_ request: RegistryRequest) -> SchemaVersion {
    guard request["referenceFormat"] == "qualified", !self.key.subject.context.isEmpty else { return self }
    var version: SchemaVersion = self
    for (index, reference) in self.content.references.enumerated() where !reference.subject.hasPrefix(":.") {
      version.content.references[index].subject = reference.target(from: self.key.subject).subject.description
    }
    return version
  }

  /// The form of a response.
  var json: JSONValue {
    var members: JSONMembers = self.keyMembers
    members += [("id", .int(self.id)), ("guid", .string(self.guid))]
    members += self.content.members
    if self.isDeleted { members.append(("deleted", true)) }
    return .object(members)
  }
}
