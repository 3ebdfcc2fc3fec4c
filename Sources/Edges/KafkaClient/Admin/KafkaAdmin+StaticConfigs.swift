import Model
import Wire

extension KafkaAdmin {
  /// What a broker's configuration file sets, also where a dynamic config overrides it. Secrets are left out.
  package func describeStaticConfigs(broker: Int32) async throws(KafkaError) -> [String: String] {
    let scope = ConfigScope.resource(.broker(broker))
    let request = DescribeConfigsRequest(
      resources: [.init(resourceType: scope.type, resourceName: scope.name, configurationKeys: nil)], includeSynonyms: true)
    let response = try await self.cluster.retrying("describe configs") { () throws(KafkaError) in
      try await self.cluster.send(request, to: self.target(for: scope))
    }
    guard let answer = response.results.first else { throw Self.missing("configuration of \(scope.name)") }
    if answer.errorCode != .none { throw KafkaError(answer.errorCode, answer.errorMessage, about: scope.subject, needs: .describeConfigs) }
    let staticSource: Int8 = 4
    var values: [String: String] = [:]
    for synonym in answer.configs.flatMap({ $0.synonyms }) where synonym.source == staticSource { values[synonym.name] = synonym.value }
    return values
  }
}
