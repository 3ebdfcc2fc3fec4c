import JSON

/// Finds the target of a `$ref` in a schema and its references. A URL is only a name, and nothing is fetched.
struct JSONSchemaResolver {
  private static let uriBytesMax: Int = 2_048

  let root: JSONSchemaSource
  var budget: JSONSchemaBudget = JSONSchemaBudget()
  /// By name. That of `$recursiveAnchor` is empty.
  private(set) var dynamicAnchors: [String: [JSONSchemaSource]] = [:]
  /// By URI, with a fragment for anchors.
  private var sources: [JSONSchemaName: JSONSchemaSource] = [:]

  init(root: JSONValue) throws(SchemaError) {
    self.root = JSONSchemaSource(root, name: "#", base: "", draft: .draft7)
    try self.index(self.root)
  }

  mutating func add(_ value: JSONValue, named name: String) throws(SchemaError) {
    let base: String = try self.resolve(name, at: self.root).document
    let source: JSONSchemaSource = JSONSchemaSource(value, name: name + "#", base: base, draft: self.root.draft)
    self.register(source, as: name)
    try self.index(source)
  }

  private mutating func register(_ source: JSONSchemaSource, as uri: String) {
    if self.sources[JSONSchemaName(uri)] == nil { self.sources[JSONSchemaName(uri)] = source }
  }

  private mutating func index(_ document: JSONSchemaSource) throws(SchemaError) {
    self.register(document, as: document.base)
    if case .string(let url)? = document.value["$schema"] { document.draft = JSONSchemaDraft(url: url) ?? document.draft }
    var pending: [JSONSchemaSource] = [document]
    while let source = pending.popLast() {
      try self.budget.spend(steps: 1)
      guard source.isObject else { continue }
      if case .string(let id)? = source.value[source.draft == .draft4 ? "id" : "$id"], source === document || !source.isOnlyReference {
        let (base, fragment): (String, String) = try self.resolve(id, at: source)
        source.base = base
        if case .string(let url)? = source.value["$schema"] { source.draft = JSONSchemaDraft(url: url) ?? source.draft }
        self.register(source, as: base)
        if !fragment.isEmpty { self.register(source, as: "\(base)#\(fragment)") }
      }
      for keyword in ["$anchor", "$dynamicAnchor"] {
        guard let name = try source[keyword]?.string() else { continue }
        try self.budget.spend(bytes: source.base.utf8.count)
        self.register(source, as: "\(source.base)#\(name)")
        if keyword == "$dynamicAnchor" { self.dynamicAnchors[name, default: []].append(source) }
      }
      if source["$recursiveAnchor"]?.flag == true { self.dynamicAnchors["", default: []].append(source) }
      pending += source.subschemas(includesDefinitions: true)
    }
  }

  /// Nil if the target is in the meta-schema of a draft.
  mutating func target(of reference: JSONSchemaSource) throws(SchemaError) -> JSONSchemaSource? {
    let text: String = try reference.string()
    let (uri, fragment): (String, String) = try self.resolve(text, at: reference)
    guard let document = self.sources[JSONSchemaName(uri)] ?? self.sources[JSONSchemaName(String(text.prefix { $0 != "#" }))] else {
      if JSONSchemaDraft(url: uri) != nil || uri.hasPrefix("https://json-schema.org/draft/") { return nil }
      throw reference.error("'\(text)' is not among the schema's references, and URLs are never fetched")
    }
    guard let target = Self.follow(fragment, from: document) ?? self.sources[JSONSchemaName("\(document.base)#\(fragment)")] else {
      // Like Confluent, look for `$defs` in `definitions` too.
      if fragment.hasPrefix("/$defs/"), let target = Self.follow("/definitions" + fragment.dropFirst(6), from: document) { return target }
      throw reference.error("'\(text)' does not exist")
    }
    return target
  }

  /// Follows a JSON pointer (RFC 6901).
  private static func follow(_ pointer: String, from document: JSONSchemaSource) -> JSONSchemaSource? {
    let tokens: [String] = Self.segments(of: pointer)
    guard tokens.first == "" else { return nil }
    var source: JSONSchemaSource = document
    for token in tokens.dropFirst() {
      if source.isArray, let index = Int(token), source.children.indices.contains(index) {
        source = source.children[index]
      } else {
        guard let member = source.members[JSONSchemaName(token.replacing("~1", with: "/").replacing("~0", with: "~"))] else { return nil }
        source = member
      }
    }
    return source
  }

  /// Resolves a URI against the base of `source` (RFC 3986, section 5.2).
  private mutating func resolve(_ uri: String, at source: JSONSchemaSource) throws(SchemaError) -> (document: String, fragment: String) {
    let size: Int = uri.utf8.count + source.base.utf8.count
    guard size <= Self.uriBytesMax else { throw source.error("a URI and its base are longer than \(Self.uriBytesMax) bytes") }
    try self.budget.spend(bytes: size)
    let path: String = String(decoding: uri.utf8.prefix { $0 != UInt8(ascii: "#") }, as: UTF8.self)
    let fragment: String = Self.percentDecoded(ArraySlice(uri.utf8.dropFirst(path.utf8.count + 1)))
    if path.isEmpty { return (source.base, fragment) }
    let own: [String] = Self.segments(of: path)
    if own[0].contains(":") { return (path, fragment) }
    var joined: [String] = Self.segments(of: source.base)
    let hostEnd: Int = joined.count >= 3 && joined[1].isEmpty ? 3 : 0
    if path.hasPrefix("//") { return (joined[0] + path, fragment) }
    joined = Array(joined.prefix(own[0].isEmpty ? hostEnd : max(hostEnd, joined.count - 1)))
    for segment in own.dropFirst(own[0].isEmpty && hostEnd > 0 ? 1 : 0) where segment != "." {
      if segment == "..", joined.count > hostEnd, joined.last != ".." {
        joined.removeLast()
      } else if segment != ".." || hostEnd == 0 {
        joined.append(segment)
      }
    }
    return (joined.joined(separator: "/"), fragment)
  }

  private static func segments(of path: String) -> [String] {
    path.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false).map { String(decoding: $0, as: UTF8.self) }
  }

  private static func percentDecoded(_ bytes: ArraySlice<UInt8>) -> String {
    var (rest, output): (ArraySlice<UInt8>, [UInt8]) = (bytes, [])
    while let byte = rest.popFirst() {
      if byte == UInt8(ascii: "%"), rest.count >= 2, let code = UInt8(String(decoding: rest.prefix(2), as: UTF8.self), radix: 16) {
        output.append(code)
        rest.removeFirst(2)
      } else {
        output.append(byte)
      }
    }
    return String(decoding: output, as: UTF8.self)
  }
}
