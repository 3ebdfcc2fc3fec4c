import AccessControl
import Model
import Wire

/// The quotas that are set on one entity.
public struct QuotaDescription: Hashable, Sendable {
  public var entity: QuotaEntity
  public var values: [QuotaKey: Double]
}

extension KafkaAdmin {
  /// The quotas of the entities that match the filter, sorted by entity. Keys that Apache Kafka does not define are left out.
  public func describeQuotas(_ filter: QuotaFilter = QuotaFilter()) async throws(KafkaError) -> [QuotaDescription] {
    let request = DescribeClientQuotasRequest(
      components: filter.components.map { .init(entityType: $0.type, matchType: $0.matchType, match: $0.match) }, strict: filter.isStrict)
    return try await self.cluster.retrying("describe quotas") { () throws(KafkaError) in
      let response = try await self.cluster.send(request, to: .any)
      guard response.errorCode == .none else {
        throw KafkaError(response.errorCode, response.errorMessage, about: "quotas", needs: .describeConfigs)
      }
      var found: [QuotaDescription] = []
      for entry in response.entries ?? [] {
        var quota = QuotaDescription(entity: QuotaEntity(), values: [:])
        for part in entry.entity {
          guard let type = QuotaEntityType(rawValue: part.entityType) else {
            throw KafkaError(.malformed, "the broker returned the unknown quota entity type \(part.entityType.debugDescription)")
          }
          quota.entity[type] = QuotaEntity.Name(part.entityName)
        }
        for value in entry.values { if let key = QuotaKey(rawValue: value.key) { quota.values[key] = value.value } }
        found.append(quota)
      }
      return found.sorted { $0.entity < $1.entity }
    }
  }

  /// Sets and removes quotas of one entity, and leaves its others.
  public func alterQuotas(
    _ entity: QuotaEntity, set values: [QuotaKey: Double] = [:], remove keys: [QuotaKey] = [], validateOnly: Bool = false
  ) async throws(KafkaError) {
    var entry = AlterClientQuotasRequest.EntryData(entity: entity.components.map { .init(entityType: $0.type, entityName: $0.name) })
    for key in QuotaKey.allCases {
      if let value = values[key] { entry.ops.append(.init(key: key.rawValue, value: value)) }
      if keys.contains(key) { entry.ops.append(.init(key: key.rawValue, remove: true)) }
    }
    let request = AlterClientQuotasRequest(entries: [entry], validateOnly: validateOnly)
    try await self.cluster.changing("alter quotas") { () throws(KafkaError) in
      guard let result = try await self.cluster.send(request, to: .controller).entries.first else { throw Self.missing("\(entity)") }
      if result.errorCode != .none { throw KafkaError(result.errorCode, result.errorMessage, about: "quotas", needs: .alterConfigs) }
    }
  }
}
