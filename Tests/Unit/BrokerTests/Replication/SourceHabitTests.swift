import AccessControl
import ConfigCore
import Testing

@testable import Mirroring

@Suite struct SourceHabitTests {
  private func translate(_ values: [String: String], _ product: SourceProduct = .kafka, _ mutant: MirrorMutant? = nil) -> ConfigTranslation
  {
    let all = ["cleanup.policy": "delete", "retention.ms": "1000", "retention.bytes": "5"].merging(values) { $1 }
    return ConfigTranslation(all.map { ($0.key, $0.value, true) }, of: product, mutant: mutant)
  }

  @Test(arguments: ["-1", "-7", "disabled", "18446744073709551615", "", "soon", "1e400", "none"])
  func noOddValueIsInvalidOrDeletesMore(_ value: String) {
    for key in CarriedConfigs.essential + ["segment.ms", "segment.bytes", "min.cleanable.dirty.ratio"] {
      let copied = self.translate([key: value]).values
      #expect(TopicConfig.ignoredOverrides(copied).isEmpty)
      #expect(copied["retention.ms"] == (["retention.ms", "cleanup.policy"].contains(key) ? "-1" : "1000"))
      #expect(copied["retention.bytes"] == (["retention.bytes", "cleanup.policy"].contains(key) ? "-1" : "5"))
      #expect(copied["delete.retention.ms"] == "\(Int64.max)")
    }
  }

  @Test(arguments: [nil, MirrorMutant.expiresByTimestamp]) func redpandaCountsFromArrival(_ mutant: MirrorMutant?) {
    #expect((self.translate([:], .redpanda, mutant).values["retention.from.arrival"] == "true") == (mutant == nil))
  }

  /// Whatever the DENY refuses a member of the role, no ALLOW that is copied may grant.
  @Test(arguments: [nil, MirrorMutant.ignoresForeignDenials]) func noPairOfRulesWidensAccess(_ mutant: MirrorMutant?) {
    let patterns = ["*", "a", "ab"].map { AclPattern(.topic, $0) } + ["a", "ab", "b"].map { AclPattern(.topic, $0, .prefixed) }
    let operations: [AclOperation] = [.all, .read, .write, .describe]
    let rules = patterns.flatMap { pattern in operations.map { (pattern, $0) } }
    var (widenedCount, keptCount) = (0, 0)
    for (denied, refused) in rules {
      for (allowed, granted) in rules {
        let denial = AclBinding(
          pattern: denied, principal: Principal(type: "RedpandaRole", name: "r"), operation: refused, permission: .deny)
        let grant = AclBinding(pattern: allowed, principal: Principal(user: "*"), operation: granted, permission: .allow)
        guard ForeignAcls([denial, grant], of: .redpanda, mutant: mutant).withheld.isEmpty else { continue }
        keptCount += 1
        for name in ["a", "ab", "abc", "b", "c"] where denied.covers(.topic, name) && allowed.covers(.topic, name) {
          for used in operations.dropFirst() where refused == .all || refused == used {
            if granted == .all || granted == used || used == .describe { widenedCount += 1 }
          }
        }
      }
    }
    #expect((widenedCount == 0) == (mutant == nil))
    #expect(keptCount > 200)
  }

  @Test func theRegionComesFromAnMSKHost() {
    let hosts = ["b-1.a.b.c2.kafka.eu-west-1.amazonaws.com", "boot-x.c1.kafka-serverless.cn-north-1.amazonaws.com.cn", "amazonaws.com"]
    #expect(hosts.map(SourceProduct.mskRegion) == ["eu-west-1", "cn-north-1", nil])
  }
}
