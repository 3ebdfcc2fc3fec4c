import JSON
import Schemas

/// The response to a request, and the records that must be committed before it is sent.
public struct RegistryDecision: Hashable, Sendable {
  public let status: Int
  public let body: [UInt8]
  public let records: [RegistryRecord]

  public init(_ error: RegistryError) { (self.status, self.body, self.records) = (error.status, error.body, []) }
  init(_ json: JSONValue, records: [RegistryRecord] = []) { (self.status, self.body, self.records) = (200, json.bytes, records) }
  init(text: String) { (self.status, self.body, self.records) = (200, Array(text.utf8), []) }
}

/// Decides the requests of Confluent's REST API. Any number of machines can share one log.
///
/// The driver appends a decision's records as one batch, on the condition that the log ends where the machine has replayed it. Then it
/// replays them and responds. If the log has grown, it catches up and decides again. A decision without records is only as current as
/// the replay. A machine that may have missed a tombstone must be replaced by a new one.
public struct RegistryMachine: Sendable {
  public internal(set) var state: RegistryState
  /// Names the restore or promotion by which the cluster got another's records. That cluster may have given out IDs which never arrived
  /// here, and clients have cached them. So the first new ID follows a gap, whose size differs between two restores of one backup.
  public var takeover: String?
  /// The highest ID that lost records may have had.
  var lastLostID: Int = 0
  /// For `/v1/metadata`.
  public var identity: (clusterID: String, version: String) = ("", "")
  var reader: SchemaReader
  let mutant: RegistryMutant?

  public init(
    mutant: RegistryMutant? = nil, service: @escaping SchemaService.Transport = SchemaService.inThisProcess,
    md5: @escaping @Sendable ([UInt8]) -> [UInt8]
  ) {
    (self.state, self.reader, self.mutant) = (RegistryState(md5: md5), SchemaReader(service: service), mutant)
  }

  /// Keeps new schemas from the IDs that lost records may have had.
  public mutating func reserveIDs(through id: Int) { self.state.reserveIDs(through: id) }

  /// Applies the next record of the log. Returns the reason if the record is skipped.
  @discardableResult
  public mutating func replay(key: [UInt8], value: [UInt8]?) -> String? { self.state.replay(key: key, value: value) }

  /// Waits for the service if the request `mayParse`.
  public func decide(_ request: RegistryRequest, allows: (RegistryPermission) -> Bool) -> RegistryDecision {
    do throws(RegistryError) {
      let route: RegistryRoute = try request.route.get().replacingSubject(self.state.target(ofAlias:))
      try route.permission?.require(allows)
      try request.rejectUnsupportedParameters()
      return try self.dispatch(route, request, allows)
    } catch {
      return RegistryDecision(error)
    }
  }

  private func dispatch(_ route: RegistryRoute, _ request: RegistryRequest, _ allows: Authorizer) throws(RegistryError)
    -> RegistryDecision
  {
    let format: String? = request["format"]
    let json: JSONValue
    switch route {
    case .root: json = .object([])
    case .metadata(let name): json = try self.metadata(name)
    case .types: json = .array(SchemaFormat.allCases.map { .string($0.rawValue) })
    // Serializers ask for a topic's associations first. Without any, they name the subject after the topic.
    case .associations: json = .array([])
    case .contexts: json = try self.state.listContexts(request)
    case .subjects: json = try self.state.listSubjects(request, allows)
    case .schemas: json = try self.state.listSchemas(request, allows)
    case .schema(let id, let isBare):
      let version: SchemaVersion = try self.formatted(self.state.version(id: id, request, allows), as: format, allows).qualified(request)
      if isBare { return RegistryDecision(text: version.content.text) }
      var members: JSONMembers = version.keyMembers + [("guid", .string(version.guid))] + version.content.members
      if request.flag("fetchMaxId") { members.append(("maxId", .int(self.state.highestID))) }
      json = .object(members)
    case .subjectsOfID(let id): json = try self.state.listSubjects(id: id, request, allows)
    case .versionsOfID(let id): json = try request.page(self.state.versions(id: id, request, allows)) { .object($0.keyMembers) }
    case .schemaOfGUID(let guid):
      let version: SchemaVersion = try self.formatted(self.state.version(guid: guid, allows), as: format, allows)
      json = .object([("guid", .string(guid))] + version.content.members)
    case .idsOfGUID(let guid): json = try self.state.listIDs(guid: guid, allows)
    case .versions(let subject): json = try self.state.listVersions(subject, request)
    case .version(let key, let isBare):
      let version: SchemaVersion = try self.formatted(self.state.version(key, includesDeleted: request.listsDeleted), as: format, allows)
      if isBare { return RegistryDecision(text: version.content.text) }
      json = version.qualified(request).json
    case .versionWithMetadata(let subject):
      json = try self.formatted(self.state.versionWithMetadata(subject, request), as: format, allows).json
    case .referrers(let key): json = try self.state.listReferrers(key, request, allows)
    case .lookUp(let subject): json = try self.formatted(self.lookUp(subject, request, allows), as: format, allows).json
    case .check(let subject, let version): json = try self.check(subject, version: version, request, allows)
    case .config(let scope): json = try self.state.describeConfig(scope, inherits: request.flag("defaultToGlobal"))
    case .mode(let scope): json = try self.state.describeMode(scope, inherits: request.flag("defaultToGlobal"))
    case .change(.register(let subject)): return try self.register(subject, request, allows)
    case .change(.deleteSubject(let subject)): return try self.delete(subject, isPermanent: request.flag("permanent"))
    case .change(.deleteVersion(let key)): return try self.delete(key, isPermanent: request.flag("permanent"))
    case .change(.deleteContext(let context)): return try self.delete(context: context)
    case .change(.setConfig(let scope)): return try self.state.planConfig(scope, request.json(), allows)
    case .change(.deleteConfig(let scope)): return try self.state.planConfigDeletion(scope)
    case .change(.setMode(let scope)): return try self.state.planMode(scope, request, allows)
    case .change(.deleteMode(let scope)): return try self.state.planModeDeletion(scope, isRecursive: request.flag("recursive"))
    }
    return RegistryDecision(request.fitted(json))
  }

  private func metadata(_ name: String) throws(RegistryError) -> JSONValue {
    let clusters: JSONValue = .object([("kafka-cluster", .string(self.identity.clusterID)), ("schema-registry-cluster", "schema-registry")])
    switch name {
    case "id": return .object([("scope", .object([("path", .array([])), ("clusters", clusters)]))])
    case "version": return .object([("version", .string(self.identity.version)), ("commitId", "apus")])
    case "deployment": return .object([("attributes", .array([]))])
    default: throw RegistryError(.notFound, "HTTP 404 Not Found")
    }
  }

  /// Applies the parameter `format`. Clients also send the values that are meant for another schema type.
  func formatted(_ version: SchemaVersion, as format: String?, _ allows: Authorizer) throws(RegistryError) -> SchemaVersion {
    var version: SchemaVersion = version
    switch format?.lowercased() {
    case "serialized" where version.content.format == .protobuf:
      version.content.text = try self.reader.ask(self.state.source(of: version).text(.serialized))
    case "resolved" where version.content.canBeInlined:
      version.content.text = try self.reader.ask(self.state.source(of: version, inlines: true, allows).text(.stored))
    case "ignore_extensions" where version.content.format == .protobuf, "logical": throw .unsupported("this format for this schema")
    default: break
    }
    return version
  }
}
