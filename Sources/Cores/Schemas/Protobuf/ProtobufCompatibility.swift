/// Confluent's rules. Messages are matched by name and fields by number. Changes of enums, names and options are compatible.
struct ProtobufCompatibility {
  private struct Pair: Hashable {
    let old: Int
    let new: Int
  }

  private let reader: ProtobufSchema
  private let writer: ProtobufSchema
  private var found: [Incompatibility] = []
  private var seen: Set<Pair> = []
  /// An imported message has the path of the field that led to it.
  private var queue: [(pair: Pair, origin: String?)] = []
  private var steps: Int = 0

  init(reader: ProtobufSchema, writer: ProtobufSchema) { (self.reader, self.writer) = (reader, writer) }

  mutating func run() -> [Incompatibility] {
    if self.reader.package != self.writer.package {
      self.report(
        "PACKAGE_CHANGED", "package", "the package is '\(self.writer.package)' for the writer and '\(self.reader.package)' for the reader")
    }
    self.match(self.writer.messages, self.reader.messages, origin: nil)
    var next: Int = 0
    var reported: Set<String> = []
    while next < self.queue.count, self.found.count < 100 {
      let (pair, origin): (Pair, String?) = self.queue[next]
      let (old, new, count): (ProtobufType, ProtobufType, Int) = (
        self.writer.types[pair.old], self.reader.types[pair.new], self.found.count
      )
      self.steps += 1 + old.fields.count + new.fields.count
      if origin != nil { self.match(old.nested, new.nested, origin: origin) }
      guard self.steps <= SchemaLimits.stepsMax else {
        self.report(Incompatibility.undecidable, new.localName, "the comparison needs more than \(SchemaLimits.stepsMax) steps")
        break
      }
      self.compareOneofs(old, new)
      self.compareFields(old, new, origin: origin)
      if let origin, self.found.count > count, reported.insert(origin).inserted {
        self.report("FIELD_NAMED_TYPE_CHANGED", origin, "the imported message \(new.fullName) has an incompatible change")
      }
      next += 1
    }
    return self.found
  }

  private mutating func report(_ rule: String, _ path: String, _ explanation: String) {
    if self.found.count < 100 { self.found.append(Incompatibility(rule: rule, path: path, explanation: explanation)) }
  }

  private mutating func enqueue(_ pair: Pair, origin: String?) {
    if self.seen.insert(pair).inserted { self.queue.append((pair, origin)) }
  }

  /// The file's own messages are all matched first, so that a field can lead only to imported ones.
  private mutating func match(_ old: [Int], _ new: [Int], origin: String?) {
    var byName: [String: Int] = [:]
    self.steps += old.count + new.count
    for type in new where !self.reader.types[type].isMapEntry { byName[self.reader.types[type].localName] = type }
    for type in old where !self.writer.types[type].isMapEntry {
      guard let other: Int = byName[self.writer.types[type].localName] else {
        self.report("MESSAGE_REMOVED", self.writer.types[type].localName, "the reader does not have this message")
        continue
      }
      self.enqueue(Pair(old: type, new: other), origin: origin)
      if origin == nil { self.match(self.writer.types[type].nested, self.reader.types[other].nested, origin: nil) }
    }
  }

  /// Fields that the writer may set together must not share a oneof of the reader.
  private mutating func compareOneofs(_ old: ProtobufType, _ new: ProtobufType) {
    var sources: [String: [ProtobufField]] = [:]
    for field in new.fields {
      if let oneof: String = field.oneof, let source: ProtobufField = old.field(field.number) { sources[oneof, default: []].append(source) }
    }
    for field in new.fields {
      guard let oneof: String = field.oneof, let members: [ProtobufField] = sources.removeValue(forKey: oneof),
        let other: ProtobufField = members.dropFirst().first(where: { $0.oneof == nil || $0.oneof != members[0].oneof })
      else { continue }
      let rule: String = members.count { $0.oneof == nil } > 1 ? "MULTIPLE_FIELDS_MOVED_TO_ONEOF" : "FIELD_MOVED_TO_EXISTING_ONEOF"
      self.report(
        rule, "\(new.localName).\(oneof)", "the writer may set both \(members[0].name) and \(other.name), but the reader keeps one")
    }
  }

  private mutating func compareFields(_ old: ProtobufType, _ new: ProtobufType, origin: String?) {
    // Removing a whole oneof is compatible.
    let surviving: Set<String> = Set((new.fields + old.fields.filter { new.field($0.number) != nil }).compactMap { $0.oneof })
    for field in old.fields where !field.isExtension {
      if let other: ProtobufField = new.field(field.number) {
        self.compare(field, other, path: "\(new.localName).\(other.name)", origin: origin)
      } else if let oneof: String = field.oneof, surviving.contains(oneof) {
        self.report("ONEOF_FIELD_REMOVED", "\(old.localName).\(field.name)", "the reader lacks field \(field.number) of the oneof \(oneof)")
      } else if field.label == .required {
        self.report("REQUIRED_FIELD_REMOVED", "\(old.localName).\(field.name)", "the reader lacks the required field \(field.number)")
      }
    }
    for field in new.requiredFields where old.field(field.number) == nil {
      self.report("REQUIRED_FIELD_ADDED", "\(new.localName).\(field.name)", "the writer lacks the required field \(field.number)")
    }
  }

  private mutating func compare(_ old: ProtobufField, _ new: ProtobufField, path: String, origin: String?) {
    let (oldType, newType): (ProtobufType, ProtobufType) = (self.writer.types[old.type], self.reader.types[new.type])
    let rule: String
    if Self.family(old.kind) != Self.family(new.kind) {
      rule = old.kind.isMessage || new.kind.isMessage ? "FIELD_KIND_CHANGED" : "FIELD_SCALAR_KIND_CHANGED"
    } else if !old.kind.isMessage {
      guard old.kind.isPackable, old.label != nil, new.label != nil, old.label != new.label else { return }
      rule = "FIELD_NUMERIC_LABEL_CHANGED"
    } else if oldType.isMapEntry != newType.isMapEntry {
      rule = "FIELD_KIND_CHANGED"
    } else if oldType.isMapEntry {
      for (old, new) in zip(oldType.fields, newType.fields) { self.compare(old, new, path: "\(path).\(new.name)", origin: origin) }
      return
    } else if oldType.localName != newType.localName {
      rule = "FIELD_NAMED_TYPE_CHANGED"
    } else {
      return self.enqueue(Pair(old: old.type, new: new.type), origin: origin ?? path)
    }
    self.report(
      rule, path, "field \(old.number) is \(Self.text(old, oldType)) for the writer and \(Self.text(new, newType)) for the reader")
  }

  private static func text(_ field: ProtobufField, _ type: ProtobufType) -> String {
    if field.kind.isMessage, type.isMapEntry { return "a map" }
    return (field.label.map { "\($0.rawValue) " } ?? "") + field.kind.name + (field.kind.isNamed ? " \(type.fullName)" : "")
  }

  /// The kinds of one family can read each other.
  private static func family(_ kind: ProtobufKind) -> ProtobufKind {
    switch kind {
    case .int32, .uint32, .uint64, .bool, .enumeration: .int64
    case .sint32: .sint64
    case .sfixed32: .fixed32
    case .sfixed64: .fixed64
    case .string: .bytes
    default: kind
    }
  }
}
