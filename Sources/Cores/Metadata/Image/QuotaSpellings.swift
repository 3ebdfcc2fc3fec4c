import AccessControl
import HashTreeCollections

/// The connection quotas of addresses that Kafka stored in a spelling other than the canonical one.
///
/// Kafka treats each spelling as an entity of its own, so snapshots keep them, and a change to the address changes all of them.
struct QuotaSpellings: Sendable, Hashable {
  /// By canonical entity.
  private var stored: TreeDictionary<QuotaEntity, [QuotaEntity: Double]> = [:]

  /// Applies a record. Of several spellings, the lowest rate is enforced.
  mutating func apply(_ entity: QuotaEntity, _ key: QuotaKey, _ value: Double?, to quotas: inout QuotaTable) {
    let canonical = (try? QuotaEntity(components: entity.components)) ?? entity
    guard key == .connectionCreationRate else {
      quotas[canonical, key] = value
      return
    }
    var values = self.stored[canonical] ?? quotas[canonical, key].map { [canonical: $0] } ?? [:]
    values[entity] = value
    quotas[canonical, key] = values.values.min()
    self.stored[canonical] = values.keys.contains { $0 != canonical } ? values : nil
  }

  /// The records that set or remove a quota.
  func changes(_ entity: QuotaEntity, _ key: QuotaKey, to value: Double?) -> [SecurityChange] {
    self.entities(entity, key).map { .quota($0, key, value) }
  }

  /// The records of a quota in a snapshot.
  func records(_ entity: QuotaEntity, _ key: QuotaKey, enforced value: Double) -> [SecurityChange] {
    self.entities(entity, key).map { .quota($0, key, key == .connectionCreationRate ? self.stored[entity]?[$0] ?? value : value) }
  }

  private func entities(_ entity: QuotaEntity, _ key: QuotaKey) -> [QuotaEntity] {
    key == .connectionCreationRate ? self.stored[entity]?.keys.sorted() ?? [entity] : [entity]
  }
}
