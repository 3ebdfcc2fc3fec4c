import KafkaClient
import Testing

@testable import ClusterAdmin

@Suite struct RetentionPreviewTests {
  @Test func limitsAreThoseAfterTheChange() {
    let configs = [
      ConfigEntry(name: "cleanup.policy", value: "delete", source: .defaultValue),
      ConfigEntry(
        name: "retention.ms", value: "1000", source: .topic, inherited: .init(name: "log.retention.hours", value: "168")),
      ConfigEntry(name: "retention.bytes", value: "-1", source: .defaultValue),
    ]
    typealias Limits = RetentionPreview.Limits
    #expect(RetentionPreview.limits(configs, [:]) == Limits(milliseconds: 1000))
    #expect(RetentionPreview.limits(configs, ["retention.ms": .set("-1"), "retention.bytes": .set("9")]) == Limits(byteCount: 9))
    #expect(RetentionPreview.limits(configs, ["retention.ms": .delete]) == Limits(milliseconds: 604_800_000))
    #expect(RetentionPreview.limits(configs, ["cleanup.policy": .set("compact")]) == Limits(isCompacted: true))
    #expect(RetentionPreview.limits(configs, ["cleanup.policy": .set("compact, delete")]) == Limits(milliseconds: 1000, isCompacted: true))
  }

  @Test func lossIsTheGreaterOfAgeAndSize() {
    func loss(_ limits: RetentionPreview.Limits, young: Int64? = nil) -> RetentionPreview.Loss {
      RetentionPreview.loss(of: .init(startOffset: 100, endOffset: 200, firstYoungOffset: young, byteCount: 5000), limits: limits)
    }
    #expect(loss(.init()) == .init(endOffset: 100, recordCount: 0, byteCount: 0))
    #expect(loss(.init(milliseconds: 1), young: 130) == .init(endOffset: 130, recordCount: 30, byteCount: 1500))
    #expect(loss(.init(milliseconds: 1)) == .init(endOffset: 200, recordCount: 100, byteCount: 5000), "no record is young")
    #expect(loss(.init(milliseconds: 1, byteCount: 3000), young: 130) == .init(endOffset: 140, recordCount: 40, byteCount: 2000))
    #expect(loss(.init(byteCount: 6000)) == .init(endOffset: 100, recordCount: 0, byteCount: 0))
    let empty = RetentionPreview.Log(startOffset: 7, endOffset: 7, firstYoungOffset: nil, byteCount: 0)
    #expect(RetentionPreview.loss(of: empty, limits: .init(milliseconds: 1)) == .init(endOffset: 7, recordCount: 0, byteCount: 0))
  }
}
