import Schemas

/// The registry's only way to the parsers. An answer depends on nothing but its query, unless it is a fault.
struct SchemaReader: Sendable {
  let service: SchemaService.Transport

  func ask<Answer>(_ query: SchemaQuery<Answer>) throws(RegistryError) -> Answer {
    do { return try query.answer(from: self.service(query.request)) } catch {
      throw error.isFault ? RegistryError(.fault, "The schema could not be processed: \(error)") : .invalid(error.description)
    }
  }
}
