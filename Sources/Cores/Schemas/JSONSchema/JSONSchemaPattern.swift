import Base

/// The ECMA-262 regular expression of `pattern` or `patternProperties`. It may match any part of a text.
struct JSONSchemaPattern: Sendable {
  private let matcher: Result<PatternMatcher, SchemaError>

  /// Throws if the pattern is malformed. If it is only unsupported, `matches` throws.
  init(_ text: String, budget: inout JSONSchemaBudget) throws(SchemaError) {
    do { self.matcher = .success(try PatternMatcher(ecmaScript: text, budget: &budget.bytesLeft)) } catch {
      if case .malformed(let reason) = error { throw SchemaError(reason) }
      let reason: String = error == .overBudget ? JSONSchemaBudget.exceeded.description : error.reason
      self.matcher = .failure(SchemaError("cannot check pattern '\(JSONSchemaName(text))': \(reason)"))
    }
  }

  var problem: String? { if case .failure(let error) = self.matcher { error.description } else { nil } }

  func matches(_ text: String, budget: inout JSONSchemaBudget) throws(SchemaError) -> Bool {
    let matcher: PatternMatcher = try self.matcher.get()
    do { return try matcher.occurs(in: text, budget: &budget.bytesLeft) } catch { throw JSONSchemaBudget.exceeded }
  }
}
