import Schemas
import Testing

@Suite struct JSONSchemaCompatibilityTests {
  private static let closed = "'additionalProperties':false"
  private static let field = "'properties':{'a':{'type':'integer'}}"

  /// A schema, a wider one that can read it, and the findings in the other direction.
  static let changes: [[String]] = [
    ["{'type':'integer'}", "{'type':'number'}", "TYPE_NARROWED #/"],
    ["{'type':'null'}", "{'type':['null','array']}", "TYPE_CHANGED #/"],
    ["{'maxLength':2,'pattern':'a'}", "{'maxLength':3}", "PATTERN_ADDED #/pattern", "MAX_LENGTH_DECREASED #/maxLength"],
    ["{'minimum':9007199254740993}", "{'minimum':9007199254740992}", "MINIMUM_INCREASED #/minimum"],
    ["{@4,'maximum':1,'exclusiveMaximum':true}", "{@4,'maximum':1}", "EXCLUSIVE_MAXIMUM_ADDED #/exclusiveMaximum"],
    ["{@4,'maximum':1}", "{@4,'maximum':2,'exclusiveMaximum':true}", "MAXIMUM_DECREASED #/maximum"],
    ["{'multipleOf':0.3}", "{'multipleOf':0.1}", "MULTIPLE_OF_EXPANDED #/multipleOf"],
    ["{\(field)}", "{'properties':{}}", "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL #/properties/a"],
    ["{\(closed)}", "{\(closed),\(field)}", "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL #/properties/a"],
    [
      "{\(field),'additionalProperties':{'type':'number'}}", "{'additionalProperties':{'type':'number'}}", "TYPE_NARROWED #/properties/a",
      "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL #/properties/a",
    ],
    ["{\(field),'required':['a']}", "{\(field)}", "REQUIRED_ATTRIBUTE_ADDED #/required/a"],
    ["{'properties':{'a':{'default':1}},'required':['a']}", "{'properties':{'a':{}}}"],
    ["{\(field),\(closed)}", "{\(field)}", "ADDITIONAL_PROPERTIES_REMOVED #/additionalProperties"],
    ["{@20,\(field),'unevaluatedProperties':false}", "{\(field)}", "UNEVALUATED_PROPERTIES_REMOVED #/unevaluatedProperties"],
    ["{'dependencies':{'a':['b','c']}}", "{@19,'dependentRequired':{'a':['b']}}", "DEPENDENCY_ARRAY_EXTENDED #/dependencies/a"],
    ["{'items':[{},{'const':1}]}", "{@20,'prefixItems':[{}]}", "ITEM_ADDED_TO_OPEN_CONTENT_MODEL #/items/1"],
    [
      "{'type':'number','enum':[1]}", "{'type':'number','enum':[1.0,2]}", "COMBINED_TYPE_SUBSCHEMAS_CHANGED #/",
      "ENUM_ARRAY_NARROWED #/enum",
    ],
    ["{'oneOf':[{'enum':[1]},{'enum':[2]}]}", "{'anyOf':[{'enum':[1,2]},{'enum':[1,3]}]}", "COMBINED_TYPE_CHANGED #/"],
    ["{'not':{'enum':[1,2]}}", "{'not':{'enum':[1]}}", "NOT_TYPE_EXTENDED #/not"],
    ["{'items':{'$ref':'#'},'uniqueItems':true}", "{'items':{'$ref':'#'}}", "UNIQUE_ITEMS_ADDED #/uniqueItems"],
    ["{'if':{'pattern':'(?!a)'},'then':false}", "{'if':{'pattern':'(?!a)','title':'t'}}", "UNDECIDABLE #/then"],
    ["{'patternProperties':{'a':false}}", "{'properties':{}}", "UNDECIDABLE #/patternProperties/a"],
    ["{\(field),'propertyNames':{'maxLength':1}}", "{\(field)}", "UNDECIDABLE #/propertyNames"],
  ]

  @Test(arguments: changes) func findsRules(row: [String]) throws {
    let (narrow, wide) = try (JSONSchemaTests.schema(row[0]), JSONSchemaTests.schema(row[1]))
    #expect(wide.incompatibilities(reading: narrow) == [])
    #expect(narrow.incompatibilities(reading: wide).map { "\($0.rule) \($0.path)" } == Array(row[2...]))
  }

  @Test func followsLongChainsWithManyPaths() throws {
    let versions = try ["integer", "number"].map { try JSONSchemaTests.chain(200, link: "{'items':[NEXT,NEXT]}", end: "{'type':'\($0)'}") }
    #expect(versions[1].incompatibilities(reading: versions[0]) == [])
    #expect(versions[0].incompatibilities(reading: versions[1]).map(\.rule) == Array(repeating: "TYPE_NARROWED", count: 100))
  }

  @Test func onlyChangedBranchesCountAgainstTheLimit() throws {
    func union(_ numbers: Range<Int>) throws -> JSONSchema {
      let branches = numbers.map { "{'title':'\($0)','required':['\(String(repeating: "a", count: 1_500))']}" }
      return try JSONSchemaTests.schema("{'anyOf':[\(branches.joined(separator: ","))]}")
    }
    let writer = try union(1..<110)
    #expect(try union(0..<110).incompatibilities(reading: writer) == [])
    #expect(try union(110..<220).incompatibilities(reading: writer).map(\.rule) == [Incompatibility.undecidable])
  }
}
