import JSON

/// An Avro schema. Records are plain JSON: bytes are base64, times are ISO 8601, and decimals are numbers with every digit.
/// A union's value is wrapped as `{"branch": value}` only if it could be mistaken for another branch.
///
/// If the whole schema is `bytes`, a payload has no length in front, as with Confluent's serializers.
public struct AvroSchema: Schema {
  public let canonicalText: String
  private let types: [AvroType]
  private let root: Int
  /// The types before it are primitives or come from references.
  private let firstOwn: Int
  private let plan: AvroDecodingPlan

  /// Accepts misspelled names and defaults of the wrong type, which existing registries hold. See `validate`.
  public init(parsing text: String, references: [ReferencedSchema]) throws(SchemaError) {
    guard references.count <= SchemaLimits.referenceCountMax else {
      throw SchemaError("the schema has more than \(SchemaLimits.referenceCountMax) references")
    }
    guard references.reduce(text.utf8.count, { $0 + $1.text.utf8.count }) <= SchemaLimits.totalBytesMax else {
      throw SchemaError("the schema and its references have more than \(SchemaLimits.totalBytesMax) bytes")
    }
    var parser: AvroParser = AvroParser()
    for reference in references {
      do { _ = try parser.add(reference.text) } catch { throw SchemaError("reference \(reference.name): \(error.text)") }
    }
    self.firstOwn = parser.types.count
    do { self.root = try parser.add(text) } catch { throw SchemaError(error.text) }
    self.types = parser.types
    self.canonicalText = AvroSchemaWriter.text(of: self.root, in: self.types, firstOwn: self.firstOwn, normalizes: false)
    // The stored text must be within the limits too. It defines each type at its first use, which can nest deeper.
    if parser.hasForwardReferences || self.canonicalText.utf8.count > SchemaLimits.textBytesMax {
      do { _ = try AvroJSON.parse(self.canonicalText) } catch { throw SchemaError("canonical form: \(error.text)") }
    }
    self.plan = AvroDecodingPlan(self.types)
  }

  public var normalizedText: String { AvroSchemaWriter.text(of: self.root, in: self.types, firstOwn: self.firstOwn, normalizes: true) }

  /// Checks names and defaults, as Confluent's `schema.validate.new.schemas` does before a new version is registered.
  public func validate() throws(SchemaError) {
    var encoder: AvroEncoder = AvroEncoder(types: self.types, onlyChecks: true)
    for type in self.types[self.firstOwn...] where type.kind.isNamed {
      let parts: [String] = type.label.split(separator: ".", omittingEmptySubsequences: false).map(String.init)
      for name in parts + type.symbols + type.fields.map({ $0.name }) where !Self.isValid(name: name) {
        throw SchemaError("type \(type.label): the name \"\(name)\" does not match [A-Za-z_][A-Za-z0-9_]*")
      }
      for field in type.fields where field.defaultValue != nil {
        do { try encoder.appendDefault(of: field, depth: 0) } catch {
          throw SchemaError("type \(type.label): \(error.within(field: field.name).text)")
        }
      }
    }
  }

  private static func isValid(name: String) -> Bool {
    func isLetter(_ byte: UInt8) -> Bool { (byte | 0x20) &- UInt8(ascii: "a") < 26 || byte == UInt8(ascii: "_") }
    return isLetter(name.utf8.first ?? 0) && name.utf8.allSatisfy { isLetter($0) || $0 &- 0x30 < 10 }
  }

  public func incompatibilities(reading writer: AvroSchema) -> [Incompatibility] {
    var checker: AvroCompatibility = AvroCompatibility(readerTypes: self.types, writerTypes: writer.types)
    return checker.incompatibilities(reader: self.root, writer: writer.root)
  }

  public func decode(_ payload: ArraySlice<UInt8>, message: [Int], into output: inout [UInt8]) throws(SchemaError) {
    let failure: AvroFailure? = payload.withUnsafeBytes { (input: UnsafeRawBufferPointer) in
      var decoder: AvroDecoder = AvroDecoder(types: self.types, plan: self.plan, input: input, outputStart: output.count)
      do throws(AvroFailure) { try decoder.decode(self.root, into: &output) } catch { return error }
      return nil
    }
    if let failure: AvroFailure = failure { throw SchemaError(failure.text) }
  }

  public func encode(_ value: JSONValue, message: [Int], into output: inout [UInt8]) throws(SchemaError) {
    var encoder: AvroEncoder = AvroEncoder(types: self.types)
    do { try encoder.append(value, as: self.root, depth: 0) } catch { throw SchemaError(error.text) }
    let skipsLength: Bool = self.types[self.root].kind == .bytes
    output += skipsLength ? encoder.output.drop { $0 >= 0x80 }.dropFirst() : encoder.output[...]
  }
}
