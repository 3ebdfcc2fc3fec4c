import Schemas

/// The parsed schemas of stored versions. It starts again empty when it is full, and when a version was removed.
struct ParsedSchemaCache {
  private struct Key: Hashable {
    let version: VersionKey
    let inlines: Bool
  }

  /// Charged for each entry, so that small schemas are limited too.
  private static let entryBytes: Int = 512

  private(set) var byteCount: Int = 0
  private var schemas: [Key: ParsedSchema] = [:]
  private var removalCount: Int = 0
  private let bytesMax: Int

  init(bytesMax: Int) { self.bytesMax = bytesMax }

  mutating func schema(of version: SchemaVersion, in state: RegistryState, inlines: Bool = false) throws(RegistryError) -> ParsedSchema {
    if self.removalCount != state.removalCount { (self.schemas, self.byteCount, self.removalCount) = ([:], 0, state.removalCount) }
    let key: Key = Key(version: version.key, inlines: inlines)
    if let schema = self.schemas[key] { return schema }
    var resolver: ReferenceResolver = ReferenceResolver(state, inlines: inlines)
    let schema: ParsedSchema = try resolver.parse(version.content, in: version.key.subject) { _ in true }
    let cost: Int = resolver.byteCount + Self.entryBytes
    // The response to a registration is formatted before its version is stored, and another schema may win that number.
    guard state[version.key]?.content == version.content, !resolver.followsLatest, cost <= self.bytesMax else { return schema }
    if self.byteCount + cost > self.bytesMax { (self.schemas, self.byteCount) = ([:], 0) }
    self.schemas[key] = schema
    self.byteCount += cost
    return schema
  }
}
