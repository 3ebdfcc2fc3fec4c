import Base
import JSON
import Schemas

/// A request that a registry rejected or did not answer.
package struct RegistryFailure: Error, CustomStringConvertible {
  /// HTTP's, or 0 without a response.
  package let status: Int
  /// Confluent's `error_code`.
  package let code: Int64?
  package let description: String

  package init(status: Int = 0, code: Int64? = nil, _ description: String) {
    (self.status, self.code, self.description) = (status, code, description)
  }
}

/// A client of any Confluent-compatible schema registry.
package struct RegistryClient: Sendable {
  package typealias Transport =
    @Sendable (_ method: String, _ target: String, _ body: [UInt8]) async throws(RegistryFailure) -> (status: Int, body: [UInt8])

  package static let contentType: String = "application/vnd.schemaregistry.v1+json"

  private let transport: Transport
  /// Set in a broker, whose own process must parse no schema.
  package var worker: SchemaWorker?
  /// Whether many users share its login, so that it must change nothing for them.
  package var isShared: Bool = false

  package init(_ transport: @escaping Transport) { self.transport = transport }

  package func call(_ method: String = "GET", _ path: [String], query: String = "", body: JSONValue? = nil) async throws(RegistryFailure)
    -> JSONValue
  {
    let target: String = path.map { "/" + Self.escaped($0) }.joined() + (query.isEmpty ? "" : "?" + query)
    let (status, bytes): (Int, [UInt8]) = try await self.transport(method, target, body?.bytes ?? [])
    let json: JSONValue? = bytes.withUnsafeBytes { try? JSONParser.parse($0) }
    if status == 200, let json { return json }
    guard let message = json?["message"]?.stringValue else {
      throw RegistryFailure(status: status, "the response (HTTP \(status)) is not a schema registry's; check the URL and its port")
    }
    let code: Int64? = json?["error_code"]?.integerValue
    throw RegistryFailure(status: status, code: code, "\(message.prefix(4_000)) (registry error \(code ?? Int64(status)))")
  }

  package static func escaped(_ text: String) -> String {
    text.utf8.map { byte in
      let character: Character = Character(Unicode.Scalar(byte))
      let isPlain: Bool = byte < 0x80 && (character.isLetter || character.isNumber || "-._".contains(character))
      return isPlain ? String(character) : "%" + String(0x100 + Int(byte), radix: 16, uppercase: true).dropFirst()
    }.joined()
  }

  /// Nil is the latest.
  package func version(_ number: Int64?, of subject: String) async throws(RegistryFailure) -> JSONValue {
    try await self.call(
      "GET", ["subjects", subject, "versions", number.map { "\($0)" } ?? "latest"], query: number == nil ? "" : "deleted=true")
  }

  /// `subject` selects the context, and is what some registries authorize.
  package func document(_ tag: SchemaTag, subject: String? = nil) async throws(RegistryFailure) -> JSONValue {
    guard case .id = tag else { return try await self.call("GET", ["schemas", "guids", "\(tag)"]) }
    do {
      return try await self.call("GET", ["schemas", "ids", "\(tag)"], query: subject.map { "subject=" + Self.escaped($0) } ?? "")
    } catch {
      guard subject != nil, error.status == 404 || error.status == 403 else { throw error }
      return try await self.document(tag)
    }
  }

  package func ask<Answer>(_ query: SchemaQuery<Answer>) async throws(SchemaError) -> Answer {
    guard let worker = self.worker else { return try query.answer(from: SchemaService.inThisProcess(query.request)) }
    let response: Result<[UInt8], SchemaError> = await worker.perform {
      Result { () throws(SchemaError) in try worker.respond(to: query.request) }
    }
    return try query.answer(from: response.get())
  }

  /// Fetches the references of a registry's document.
  package func source(_ document: JSONValue, subject: String = "") async throws -> SchemaSource {
    var (found, seen, byteCount): ([ReferencedSchema], Set<String>, Int) = ([], [], 0)
    func visit(_ document: JSONValue, in parent: String, depth: Int) async throws -> String {
      guard let text = document["schema"]?.stringValue else { throw SchemaError("the registry's response has no schema") }
      byteCount += text.utf8.count
      guard depth <= SchemaLimits.referenceDepthMax, seen.count <= SchemaLimits.referenceCountMax, byteCount <= SchemaLimits.totalBytesMax
      else { throw SchemaError("the schema's references are too deep, too many or too large") }
      for reference in document["references"]?.elements ?? [] {
        guard let name = reference["name"]?.stringValue, var subject = reference["subject"]?.stringValue, seen.insert(name).inserted else {
          continue
        }
        if parent.hasPrefix(":."), !subject.hasPrefix(":.") { subject = ":\(parent.dropFirst().prefix { $0 != ":" }):\(subject)" }
        let target: JSONValue = try await self.version(reference["version"]?.integerValue, of: subject)
        let text: String = try await visit(target, in: subject, depth: depth + 1)
        found.append(ReferencedSchema(name: name, text: text))
      }
      return text
    }
    let type: String = document["schemaType"]?.stringValue ?? SchemaFormat.avro.rawValue
    guard let format = SchemaFormat(rawValue: type) else { throw SchemaError("the schema type \(type) is not supported") }
    let text: String = try await visit(document, in: document["subject"]?.stringValue ?? subject, depth: 0)
    return SchemaSource(format: format, text: text, references: found)
  }
}

extension JSONValue {
  package var stringValue: String? { if case .string(let text) = self { text } else { nil } }
  package var integerValue: Int64? { if case .integer(let number) = self { number } else { nil } }
  package var elements: [JSONValue] { if case .array(let elements) = self { elements } else { [] } }
}
