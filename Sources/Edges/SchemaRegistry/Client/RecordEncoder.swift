import Base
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
    guard let (document, name) = try await Self.version(version, of: subject, registry) else { return nil }
    (self.schema, self.isKey, self.name) = (try await registry.source(document).parse(), isKey, name)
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

  package var warning: String? {
    guard case .protobuf(let schema) = self.schema, let message = self.message, schema.isAmbiguous(message) else { return nil }
    return "\(self.name) has a map before this message, so `apus consume` may show its records raw. Declare the map after it."
  }

  private static func version(_ number: Int64?, of subject: String, _ registry: RegistryClient) async throws -> (JSONValue, name: String)? {
    let document: JSONValue
    do throws(RegistryFailure) { document = try await registry.version(number, of: subject) } catch {
      if error.code == 40401 { return nil }
      throw error
    }
    // A rule can encrypt a field, which must not be written in the clear.
    if ["domainRules", "encodingRules"].contains(where: { document["ruleSet"]?[$0]?.elements.isEmpty == false }) {
      throw SchemaError("subject '\(subject)' has data contract rules, which apus cannot run")
    }
    return (document, "version \(document["version"]?.text ?? "?") of subject '\(subject)'")
  }

  private static func misfit(_ error: SchemaError, isKey: Bool, _ name: String) -> SchemaError {
    error.isFault ? error : SchemaError("the \(isKey ? "key" : "value") does not fit \(name): \(error)")
  }

  /// One key or value by the topic's subject, if there is one. Unlike an instance, this uses the registry's worker.
  package static func encode(_ text: String?, isKey: Bool, for topic: String, _ registry: RegistryClient?) async throws -> [UInt8]? {
    guard let text, let registry, let (document, name) = try await Self.version(nil, of: topic + (isKey ? "-key" : "-value"), registry)
    else {
      return text.map { Array($0.utf8) }
    }
    guard let id = document["id"]?.integerValue else { throw SchemaError("the registry has no ID for \(name)") }
    let source: SchemaSource = try await registry.source(document)
    let prefix: [UInt8] = SchemaTag.id(Int32(clamping: id)).bytes(message: source.format == .protobuf ? [0] : nil)
    do { return prefix + (try await registry.ask(source.encoding(text: Array(text.utf8)))) } catch {
      throw Self.misfit(error, isKey: isKey, name)
    }
  }

  /// Sets the record's key or value.
  package func encode(_ value: JSONValue, message name: String? = nil, into record: inout ProducerRecord) throws(SchemaError) {
    var (message, bytes): ([Int]?, [UInt8]) = (self.message, [])
    if let name, case .protobuf(let schema) = self.schema { message = try schema.messageIndexes(named: name) }
    do { try self.schema.encode(value, message: message ?? [], into: &bytes) } catch {
      throw Self.misfit(error, isKey: self.isKey, self.name)
    }
    self.put(bytes, message: message, into: &record)
  }

  /// Replaces the record's key or value, which is JSON text.
  package func encodeText(of record: inout ProducerRecord) throws(SchemaError) {
    guard let text = self.isKey ? record.key : record.value else { return }
    do { self.put(try self.schema.encode(text: text, message: self.message ?? []), message: self.message, into: &record) } catch {
      throw Self.misfit(error, isKey: self.isKey, self.name)
    }
  }

  private func put(_ payload: [UInt8], message: [Int]?, into record: inout ProducerRecord) {
    let prefix: [UInt8] = self.tag.bytes(message: message)
    let bytes: [UInt8] = self.usesHeader ? payload : prefix + payload
    if self.isKey { record.key = bytes } else { record.value = bytes }
    // A header that was copied from another record would win over the prefix.
    record.headers.removeAll { $0.name == SchemaTag.headerName(isKey: self.isKey) }
    if self.usesHeader { record.headers.append(RecordHeader(SchemaTag.headerName(isKey: self.isKey), prefix)) }
  }
}
