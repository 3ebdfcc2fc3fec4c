import JSON
import Schemas

/// A request to the REST API. A malformed one is kept too, and gets its error from `RegistryMachine.decide`.
public struct RegistryRequest: Sendable {
  /// Leaves space for escapes in the largest schema, and for its references.
  public static let bodyBytesMax: Int = 4 * SchemaLimits.textBytesMax

  let route: Result<RegistryRoute, RegistryError>
  private var query: [(name: String, value: String)] = []
  private let body: [UInt8]
  /// Confluent's Java client before 6.1.2 fails on a member that it does not know.
  public var isFromOldJavaClient: Bool = false

  /// The target is the path and the query, as in the request line. The body is not parsed yet.
  public init(method: String, target: String, body: [UInt8]) {
    self.body = body
    let bytes: [UInt8] = Array(target.utf8)
    let path: ArraySlice<UInt8> = bytes.prefix { $0 != UInt8(ascii: "?") }
    let route: Result<RegistryRoute, RegistryError>
    do throws(RegistryError) {
      for pair in bytes.dropFirst(path.count + 1).split(separator: UInt8(ascii: "&")) {
        let name: ArraySlice<UInt8> = pair.prefix { $0 != UInt8(ascii: "=") }
        self.query.append((try Self.decoded(name, isQuery: true), try Self.decoded(pair.dropFirst(name.count + 1), isQuery: true)))
      }
      // An empty segment in the middle stays, or `/subjects//versions` would name the subject `versions`.
      var segments: [String] = []
      for segment in path.drop(while: { $0 == UInt8(ascii: "/") }).split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false) {
        segments.append(try Self.decoded(segment, isQuery: false))
      }
      if segments.last == "" { segments.removeLast() }
      var context: [UInt8] = []
      if segments.first == "contexts", segments.count > (method == "DELETE" ? 2 : 1) {
        let scope: Subject = Subject(contextName: segments[1])
        (context, segments) = (scope.context, Array(segments[2...]))
        for name in ["subject", "subjectPrefix"] {
          let value: String = self.query.first { $0.name == name }?.value ?? ""
          if !value.hasPrefix(":."), !value.hasPrefix(":*:") { self.query.insert((name, ":\(scope.contextName):\(value)"), at: 0) }
        }
      }
      route = .success(try RegistryRoute(method: method, path: segments, context: context))
    } catch {
      route = .failure(error)
    }
    self.route = route
  }

  public var isLookupByID: Bool {
    if case .success(.schemaOfGUID) = self.route { return true }
    return if case .success(.schema) = self.route { !self.flag("fetchMaxId") } else { false }
  }

  /// Whether the decision may ask the `SchemaService`.
  public var mayParse: Bool { !self.body.isEmpty || self["format"] != nil }

  /// Confluent's Java client 8.0 sends the same headers as 6.1, and its serializers take the GUID from the responses to these requests.
  private var mayNeedGUID: Bool {
    switch self.route {
    case .success(.schemaOfGUID), .success(.versionWithMetadata): true
    case .success(.version(let key, _)): key.number == VersionKey.latest
    default: self.query.contains { ["normalize", "subject", "format"].contains($0.name) }
    }
  }

  /// Leaves out what an old client would fail on. Metadata and rules stay: a client that skipped them could write a secret in the clear.
  func fitted(_ response: JSONValue) -> JSONValue {
    guard self.isFromOldJavaClient, !self.mayNeedGUID, response["metadata"] ?? response["ruleSet"] == nil else { return response }
    if let elements = response.asArray { return .array(elements.map(self.fitted)) }
    guard let members = response.asMembers else { return response }
    if case .success(.change(.register)) = self.route { return .object(members.filter { $0.0 == "id" }) }
    var unknown: [String] = ["guid", "deleted", "warnings"]
    if case .success(.schema) = self.route { unknown += ["subject", "version"] }
    return .object(members.filter { !unknown.contains($0.0) })
  }

  /// Whether the decision may have records. Registering a schema that the subject already has yields none.
  public var writes: Bool { (try? self.route.get().writes) ?? false }

  func values(_ name: String) -> [String] { self.query.filter { $0.name == name }.map { $0.value } }
  /// Nil if the parameter is missing or empty.
  subscript(name: String) -> String? { self.query.first { $0.name == name && !$0.value.isEmpty }?.value }
  func flag(_ name: String) -> Bool { self[name]?.lowercased() == "true" }

  /// The Python client spells it `deleted_only`.
  var listsDeletedOnly: Bool { self.flag("deletedOnly") || self.flag("deleted_only") }
  var listsDeleted: Bool { self.flag("deleted") || self.listsDeletedOnly }

  func json() throws(RegistryError) -> JSONValue {
    guard self.body.count <= Self.bodyBytesMax else { throw RegistryError(.bodyTooLarge, "The body exceeds \(Self.bodyBytesMax) bytes.") }
    guard let json = JSONValue(objectIn: self.body) else { throw RegistryError(.badRequest, "The body is not a JSON object.") }
    return json
  }

  /// Applies `offset` and `limit`. A limit below 1 means all.
  func page<Item>(_ items: [Item], as json: (Item) -> JSONValue) throws(RegistryError) -> JSONValue {
    guard let offset = Int(self["offset"] ?? "0"), offset >= 0, let limit = Int(self["limit"] ?? "-1") else {
      throw RegistryError(.badRequest, "'offset' and 'limit' must be integers, and 'offset' must not be negative.")
    }
    return .array(items.dropFirst(min(offset, items.count)).prefix(limit <= 0 ? items.count : min(limit, items.count)).map(json))
  }

  func rejectUnsupportedParameters() throws(RegistryError) {
    for name in ["findTags", "aliases"] {
      if let value = self[name]?.lowercased(), value != "false", value != "default" { throw .unsupported("the parameter '\(name)'") }
    }
  }

  private static func decoded(_ text: ArraySlice<UInt8>, isQuery: Bool) throws(RegistryError) -> String {
    var (rest, bytes): (ArraySlice<UInt8>, [UInt8]) = (text, [])
    func digit() -> Int? { rest.popFirst().flatMap { Character(Unicode.Scalar($0)).hexDigitValue } }
    while let byte = rest.popFirst() {
      if byte == UInt8(ascii: "%") {
        guard let high = digit(), let low = digit() else { throw RegistryError(.badRequest, "The URL has an invalid percent escape.") }
        bytes.append(UInt8(high * 16 + low))
      } else {
        bytes.append(isQuery && byte == UInt8(ascii: "+") ? UInt8(ascii: " ") : byte)
      }
    }
    guard let result = String(validating: bytes, as: UTF8.self) else { throw RegistryError(.badRequest, "The URL is not UTF-8.") }
    return result
  }
}
