/// The operation that a method and a path name.
enum RegistryRoute {
  case root, types, associations, contexts, subjects, schemas
  case metadata(String)
  case schema(id: Int, isBare: Bool)
  case subjectsOfID(Int)
  case versionsOfID(Int)
  case schemaOfGUID(String)
  case idsOfGUID(String)
  case versions(Subject)
  case version(VersionKey, isBare: Bool)
  case versionWithMetadata(Subject)
  case referrers(VersionKey)
  case lookUp(Subject)
  case check(Subject, version: Int?)
  case config(Subject)
  case mode(Subject)
  case change(Change)

  /// The operations that may append records.
  enum Change {
    case register(Subject)
    case deleteSubject(Subject)
    case deleteVersion(VersionKey)
    case deleteContext(Subject)
    case setConfig(Subject)
    case deleteConfig(Subject)
    case setMode(Subject)
    case deleteMode(Subject)
  }

  init(method: String, path: [String], context: [UInt8]) throws(RegistryError) {
    let method: String = method == "HEAD" ? "GET" : method
    if let route = try Self.match(method, path, context) {
      self = route
    } else if path.first?.hasPrefix("associations") == true {
      throw .unsupported("associations")
    } else if ["GET", "POST", "PUT", "DELETE"].contains(where: { (try? Self.match($0, path, context)) != nil }) {
      throw RegistryError(.methodNotAllowed, "HTTP 405 Method Not Allowed")
    } else {
      throw RegistryError(.notFound, "HTTP 404 Not Found: this registry does not support the path.")
    }
  }

  private static func match(_ method: String, _ path: [String], _ context: [UInt8]) throws(RegistryError) -> RegistryRoute? {
    // From `start` on, every second segment is an argument.
    let start: Int = ["schemas", "compatibility", "v1"].contains(path.first) ? 2 : 1
    var (pattern, arguments): (String, [String]) = (method, [])
    for (index, segment) in path.enumerated() {
      let isArgument: Bool = index == start || index == start + 2
      if isArgument { arguments.append(segment) } else if segment.utf8.contains(UInt8(ascii: " ")) { return nil }
      pattern += isArgument ? " *" : " " + segment
    }
    let name: String = arguments.first ?? ""
    let subject: Subject = Subject(name, in: context)
    func key() throws(RegistryError) -> VersionKey { VersionKey(subject: subject, number: try Self.versionNumber(arguments.last ?? "")) }
    switch pattern {
    case "GET", "POST": return .root
    case "GET v1 metadata *": return .metadata(name)
    case "GET schemas": return .schemas
    case "GET schemas types": return .types
    case "GET schemas ids *": return Int(name).map { .schema(id: $0, isBare: false) }
    case "GET schemas ids * schema": return Int(name).map { .schema(id: $0, isBare: true) }
    case "GET schemas ids * subjects": return Int(name).map { .subjectsOfID($0) }
    case "GET schemas ids * versions": return Int(name).map { .versionsOfID($0) }
    case "GET schemas guids *": return .schemaOfGUID(name.lowercased())
    case "GET schemas guids * ids": return .idsOfGUID(name.lowercased())
    case "GET subjects": return .subjects
    case "POST subjects *": return .lookUp(subject)
    case "DELETE subjects *": return .change(.deleteSubject(subject))
    case "GET subjects * metadata": return .versionWithMetadata(subject)
    case "GET subjects * versions": return .versions(subject)
    case "POST subjects * versions": return .change(.register(subject))
    case "GET subjects * versions *": return .version(try key(), isBare: false)
    case "DELETE subjects * versions *": return .change(.deleteVersion(try key()))
    case "GET subjects * versions * schema": return .version(try key(), isBare: true)
    case "GET subjects * versions * referencedby": return .referrers(try key())
    case "POST subjects * versions * tags": throw .unsupported("changing schema tags")
    case "POST compatibility subjects * versions": return .check(subject, version: nil)
    case "POST compatibility subjects * versions *": return .check(subject, version: try key().number)
    case "GET config", "GET config *": return .config(subject)
    case "PUT config", "PUT config *": return .change(.setConfig(subject))
    case "DELETE config", "DELETE config *": return .change(.deleteConfig(subject))
    case "GET mode", "GET mode *": return .mode(subject)
    case "PUT mode", "PUT mode *": return .change(.setMode(subject))
    case "DELETE mode", "DELETE mode *": return .change(.deleteMode(subject))
    case "GET contexts": return .contexts
    case "DELETE contexts *": return .change(.deleteContext(Subject(contextName: name)))
    default: return pattern.hasPrefix("GET associations * ") ? .associations : nil
    }
  }

  private static func versionNumber(_ text: String) throws(RegistryError) -> Int {
    if text.lowercased() == "latest" || text == "-1" { return VersionKey.latest }
    guard let number = Int32(text), number > 0 else {
      throw RegistryError(.invalidVersion, "The version '\(text)' is not 'latest' or a number from 1 to \(Int32.max).")
    }
    return Int(number)
  }

  /// Settings keep their subject, or an alias could never be changed.
  func replacingSubject(_ replace: (Subject) -> Subject) -> RegistryRoute {
    func moved(_ key: VersionKey) -> VersionKey { VersionKey(subject: replace(key.subject), number: key.number) }
    return switch self {
    case .versions(let subject): .versions(replace(subject))
    case .version(let key, let isBare): .version(moved(key), isBare: isBare)
    case .versionWithMetadata(let subject): .versionWithMetadata(replace(subject))
    case .referrers(let key): .referrers(moved(key))
    case .lookUp(let subject): .lookUp(replace(subject))
    case .check(let subject, let version): .check(replace(subject), version: version)
    case .change(.register(let subject)): .change(.register(replace(subject)))
    // Whoever deletes an alias hardly means its target's schemas.
    case .change, .root, .metadata, .types, .associations, .contexts, .subjects, .schemas, .schema, .subjectsOfID, .versionsOfID,
      .schemaOfGUID, .idsOfGUID, .config, .mode:
      self
    }
  }

  var writes: Bool { if case .change = self { true } else { false } }

  /// Nil if the response reveals nothing, or is filtered by subject.
  var permission: RegistryPermission? {
    switch self {
    case .root, .metadata, .types, .associations, .subjects, .schemas, .schema, .subjectsOfID, .versionsOfID, .schemaOfGUID, .idsOfGUID: nil
    case .contexts: .describeRegistry
    case .versions(let subject), .versionWithMetadata(let subject), .lookUp(let subject), .check(let subject, _):
      .read(subject: subject.description)
    case .version(let key, _), .referrers(let key): .read(subject: key.subject.description)
    case .config(let scope), .mode(let scope): scope.name.isEmpty ? .describeRegistry : .describeConfig(subject: scope.description)
    case .change(let change):
      switch change {
      case .register(let subject): .write(subject: subject.description)
      case .deleteSubject(let subject): .delete(subject: subject.description)
      case .deleteVersion(let key): .delete(subject: key.subject.description)
      case .deleteContext(let scope), .setConfig(let scope), .deleteConfig(let scope), .setMode(let scope), .deleteMode(let scope):
        scope.name.isEmpty ? .alterRegistry : .alterConfig(subject: scope.description)
      }
    }
  }
}
