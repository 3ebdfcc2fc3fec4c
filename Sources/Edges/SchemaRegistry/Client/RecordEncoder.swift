import JSON
import KafkaClient
import Schemas

/// Encodes keys or values as Confluent's serializers do, by one version of a subject.
package struct RecordEncoder: Sendable {
  private let schema: ParsedSchema
  private let message: [Int]?
  private let tag: SchemaTag
  private let name: String
  private let isKey: Bool
  private let usesHeader: Bool

  /// Nil if the subject does not exist. `message` names a Protobuf message other than the first.
  package init?(
    _ registry: RegistryClient, subject: String, isKey: Bool, version: Int64? = nil, message: String? = nil, usesHeader: Bool = false
  ) async throws {
    let document: JSONValue
    do throws(RegistryFailure) { document = try await registry.version(version, of: subject) } catch {
      if error.code == 40401 { return nil }
      throw error
    }
    // A rule can encrypt a field, which must not be written in the clear.
    if ["domainRules", "encodingRules"].contains(where: { document["ruleSet"]?[$0]?.elements.isEmpty == false }) {
      throw SchemaError("subject '\(subject)' has data contract rules, which apus cannot run")
    }
    (self.schema, self.isKey) = (try await registry.parse(document).schema, isKey)
    self.name = "version \(document["version"]?.text ?? "?") of subject '\(subject)'"
    var indexes: [Int]?
    if case .protobuf(let schema) = self.schema { indexes = try message.map(schema.messageIndexes) ?? [0] }
    if message != nil, indexes == nil { throw SchemaError("\(self.name) is not Protobuf, so it has no messages") }
    let tag: SchemaTag? =
      usesHeader ? document["guid"]?.stringValue.flatMap(SchemaTag.init) : document["id"]?.integerValue.map { .id(Int32(clamping: $0)) }
    guard let tag else {
      throw SchemaError("the registry has no \(usesHeader ? "GUID" : "ID") for \(self.name)")
    }
    (self.message, self.tag, self.usesHeader) = (indexes, tag, usesHeader)
  }

  /// Sets the record's key or value.
  package func encode(_ value: JSONValue, message name: String? = nil, into record: inout ProducerRecord) throws(SchemaError) {
    var message: [Int]? = self.message
    if let name, case .protobuf(let schema) = self.schema { message = try schema.messageIndexes(named: name) }
    let prefix: [UInt8] = self.tag.bytes(message: message)
    var bytes: [UInt8] = self.usesHeader ? [] : prefix
    do { try self.schema.encode(value, message: message ?? [], into: &bytes) } catch {
      throw SchemaError("the \(self.isKey ? "key" : "value") does not fit \(self.name): \(error)")
    }
    if self.isKey { record.key = bytes } else { record.value = bytes }
    // A header that was copied from another record would win over the prefix.
    record.headers.removeAll { $0.name == SchemaTag.headerName(isKey: self.isKey) }
    if self.usesHeader { record.headers.append(RecordHeader(SchemaTag.headerName(isKey: self.isKey), prefix)) }
  }

  /// Replaces the record's key or value, which is JSON text. A string needs no quotes.
  package func encodeText(of record: inout ProducerRecord) throws(SchemaError) {
    guard let text = self.isKey ? record.key : record.value else { return }
    do { try self.encode(text.withUnsafeBytes { try JSONParser.parse($0, keepsNumberText: true) }, into: &record) } catch {
      if let first = text.first, !"{[\"".utf8.contains(first), let word = String(validating: text, as: UTF8.self),
        (try? self.encode(.string(word), into: &record)) != nil
      {
        return
      }
      throw error as? SchemaError ?? SchemaError("the \(self.isKey ? "key" : "value") for \(self.name) is not JSON: \(error)")
    }
  }
}
