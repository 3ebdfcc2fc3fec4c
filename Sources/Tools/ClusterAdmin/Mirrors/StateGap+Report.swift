import JSON
import Mirroring

extension StateGap {
  package var line: String { "Not carried: \(self)" }

  var json: JSONValue {
    .object([
      ("kind", .string(self.kind.rawValue)), ("topic", self.topic.isEmpty ? .null : .string(self.topic)), ("detail", .string(self.detail)),
    ])
  }
}
