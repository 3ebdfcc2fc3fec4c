import Base
import CommandSupport
import JSON
import Mirroring
import Mirrors
import Wire

/// What a new mirror would and would not copy.
package struct MirrorPreview: TableReport {
  private let product: String
  private let findings: [AlterMirrorResponse.Finding]
  package let warnings: [String] = []

  package init(_ response: AlterMirrorResponse) {
    func rank(_ kind: String) -> Int { ApplicationState.allCases.firstIndex { $0.rawValue == kind } ?? .max }
    self.product = response.sourceProduct
    self.findings = response.findings.ordered { (rank($0.kind), $0.name) < (rank($1.kind), $1.name) }
  }

  package var isBlocked: Bool { self.findings.contains { $0.result == PreviewResult.blocked.rawValue } }

  package var lines: [String] {
    var table: TextTable = TextTable([("KIND", .left), ("RESULT", .left), ("WHAT", .left)])
    for each in self.findings {
      table.add([each.kind, each.result, [each.name, each.detail].filter { !$0.isEmpty }.joined(separator: ": ")])
    }
    return ["Source: \(self.product)"] + table.lines + ["Nothing was created. The source hides what the mirror's user may not describe."]
  }

  package var json: JSONValue {
    let findings: [JSONValue] = self.findings.map {
      .object([("kind", .string($0.kind)), ("name", .string($0.name)), ("result", .string($0.result)), ("detail", .string($0.detail))])
    }
    return .object([("product", .string(self.product)), ("findings", .array(findings))])
  }
}
