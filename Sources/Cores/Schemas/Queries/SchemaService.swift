/// Answers each `SchemaQuery`. A broker runs it in a child process, because it parses strangers' text.
public struct SchemaService {
  /// Takes a request to a service, and returns the response.
  public typealias Transport = @Sendable ([UInt8]) throws(SchemaError) -> [UInt8]

  enum Operation: String { case summarize, format, compare, decode, encode }

  public static let responseBytesMax: Int = 16 << 20
  public static let inThisProcess: Transport = { request in
    var service: SchemaService = SchemaService()
    return service.respond(to: request)
  }

  /// A registration compares one schema with many others, and a batch has keys and values. The last is the newest.
  private var recent: [(source: [UInt8], schema: ParsedSchema)] = []

  public init() {}

  public mutating func respond(to request: [UInt8]) -> [UInt8] {
    var (request, response): (SchemaMessage, SchemaMessage) = (SchemaMessage(request[...]), SchemaMessage(texts: [""]))
    do throws(SchemaError) {
      try self.run(&request, into: &response)
      guard response.bytes.count <= Self.responseBytesMax else { throw SchemaError("the result exceeds \(Self.responseBytesMax) bytes") }
    } catch { response = SchemaMessage(texts: [String(error.description.unicodeScalars.prefix(10_000))]) }
    return Array(response.bytes)
  }

  private mutating func run(_ request: inout SchemaMessage, into response: inout SchemaMessage) throws(SchemaError) {
    guard let operation = Operation(rawValue: request.text()) else { throw SchemaError("the request has no known operation") }
    let schema: ParsedSchema = try self.parse(request.next())
    var texts: [String] = []
    switch operation {
    case .summarize: texts = Self.summary(of: schema)
    case .format:
      let form: SchemaSource.Form = SchemaSource.Form(rawValue: request.text()) ?? .stored
      texts =
        if case .protobuf(let file) = schema { [try file.text(form)] } else {
          [form == .stored ? schema.canonicalText : schema.normalizedText]
        }
    case .compare:
      texts = schema.incompatibilities(reading: try self.parse(request.next()), isLenient: !request.next().isEmpty).flatMap {
        [$0.rule, $0.path, $0.explanation]
      }
    case .encode: response.append(try schema.encode(text: Array(request.next()), message: [0]))
    case .decode:
      while !request.isEmpty, response.bytes.count < Self.responseBytesMax / 4 { Self.decode(request.next(), schema, into: &response) }
    }
    for text in texts { response.append(text.utf8) }
  }

  private mutating func parse(_ source: ArraySlice<UInt8>) throws(SchemaError) -> ParsedSchema {
    let known: ParsedSchema? = self.recent.firstIndex { $0.source[...] == source }.map { self.recent.remove(at: $0).schema }
    self.recent = self.recent.suffix(source.count < 1 << 16 ? 7 : 1)
    let schema: ParsedSchema = if let known { known } else { try SchemaSource(SchemaMessage(source)).parse() }
    self.recent.append((Array(source), schema))
    return schema
  }

  private static func summary(of schema: ParsedSchema) -> [String] {
    var (indexes, flaw, warnings): ([String], String, [String]) = (["", ""], "", [])
    switch schema {
    case .avro(let schema): do { try schema.validate() } catch { flaw = error.description }
    case .json(let schema): warnings = schema.warnings
    case .protobuf(let schema):
      (indexes, warnings) = ([schema.indexes.layout(), schema.indexes.layout(onlyRivals: true)], schema.indexes.warnings)
    }
    return [schema.canonicalText, schema.normalizedText] + indexes + [flaw] + warnings.prefix(10)
  }

  private static func decode(_ record: ArraySlice<UInt8>, _ schema: ParsedSchema, into response: inout SchemaMessage) {
    var (json, message, failure): ([UInt8], String?, String) = ([], nil, "")
    do { message = try schema.decode(record: record, into: &json) } catch { failure = error.description }
    if json.count > Self.responseBytesMax / 2 { failure = "its JSON is too large for the console; use `apus consume`" }
    response.append(failure.isEmpty ? json : [])
    for text in [message ?? "", failure] { response.append(text.utf8) }
  }
}
