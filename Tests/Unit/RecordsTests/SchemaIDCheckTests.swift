import Base
import Model
import NIOCore
import Testing

@testable import Records

struct SchemaIDCheckTests {
  /// Every batch of three such values. The long one is no `PlainRecord`.
  @Test(arguments: [false, true]) func aBatchPassesOnlyIfEachRecordDoes(isKey: Bool) throws {
    let long = [UInt8](repeating: 1, count: 9_000)
    let good: [[UInt8]?] = [nil, [0, 0, 0, 0, 1], [0, 0, 0, 0, 2, 7], [0, 0, 0, 0, 1] + long]
    let all = good + [[], [0, 0, 0, 0], [0, 0, 0, 0, 3], [1, 0, 0, 0, 1], [255, 255, 255, 255, 255], long]
    let rule = SchemaIDCheck.Rule(subjects: "s") { $0 == .id(1) || $0 == .id(2) }
    let (rules, workspace) = (SchemaIDCheck.Rules(key: isKey ? rule : nil, value: isKey ? nil : rule), RecordWorkspace())
    for number in 0..<1_000 {
      let parts = [all[number % 10], all[number / 10 % 10], all[number / 100]]
      var builder = RecordBatchBuilder()
      for part in parts {
        let (checked, other) = (part.map { ByteBuffer(bytes: $0) }, ByteBuffer(string: "other"))
        try builder.append(timestamp: Timestamp(1), key: isKey ? checked : other, value: isKey ? other : checked)
      }
      let batch = try builder.finish(using: workspace.compressor)
      let validator = RecordBatchValidator(rules: BatchRules())
      let passed = try? validator.validate(batch, produceVersion: 9, now: Timestamp(1), workspace: workspace, schemas: rules)
      #expect((passed != nil) == parts.allSatisfy { good.contains($0) }, "\(number)")
    }
  }
}
