import AccessControl
import Model
import Wire

/// Asks all brokers at once what each knows only of itself. A broker that fails is named, and not asked again.
package struct MonitoringAdmin: Sendable {
  package struct Responses<Response: Sendable>: Sendable {
    /// By broker.
    package var received: [(broker: Int32, response: Response)] = []
    /// Includes the fenced brokers.
    package var missing: [Int32] = []
  }

  private let admin: KafkaAdmin

  package init(_ admin: KafkaAdmin) { self.admin = admin }

  /// Kafka ignores the query, and responds without samples.
  package func activity(_ query: ActivityQuery, of name: String = "") async throws(KafkaError) -> Responses<DescribeClusterResponse> {
    try await self.ask(DescribeClusterRequest(activity: query.rawValue, activityName: name), about: "activity") { $0.errorCode }
  }

  package func storage() async throws(KafkaError) -> Responses<DescribeLogDirsResponse> {
    try await self.ask(DescribeLogDirsRequest(topics: nil), about: "log directories") { $0.errorCode }
  }

  package func mirrors(refreshing name: String = "") async throws(KafkaError) -> Responses<DescribeMirrorsResponse> {
    try await self.ask(DescribeMirrorsRequest(refresh: name), about: "mirrors") { $0.errorCode }
  }

  /// The names of the client metrics subscriptions, in order.
  package func subscriptions() async throws(KafkaError) -> [String] {
    try await self.admin.cluster.retrying("list subscriptions") { () throws(KafkaError) in
      let response: ListConfigResourcesResponse = try await self.admin.cluster.send(
        ListConfigResourcesRequest(resourceTypes: [16]), to: .any)
      if response.errorCode != .none { throw KafkaError(response.errorCode, about: "subscriptions", needs: .describeConfigs) }
      return response.configResources.map { $0.resourceName }.sorted()
    }
  }

  /// Throws if no broker responds.
  private func ask<Request: ApiRequest>(
    _ request: Request, about subject: String, error: (Request.Response) -> ErrorCode
  ) async throws(KafkaError) -> Responses<Request.Response> {
    let live: [Int32] = try await self.admin.liveBrokers()
    let tasks: [Task<Result<Request.Response, KafkaError>, Never>] = live.map { node in
      Task { [cluster = self.admin.cluster] in
        do throws(KafkaError) { return .success(try await cluster.send(request, to: .node(node))) } catch { return .failure(error) }
      }
    }
    var (responses, failure): (Responses<Request.Response>, KafkaError?) = (Responses(), nil)
    for (node, task) in zip(live, tasks) {
      switch await task.value {
      case .success(let response) where error(response) == .none: responses.received.append((node, response))
      case .success(let response): failure = KafkaError(error(response), about: subject, needs: .describe)
      case .failure(let cause): failure = cause
      }
    }
    if let failure, responses.received.isEmpty { throw failure }
    let registered: [Int32] = (try? await self.admin.describeCluster(includingFenced: true).brokers.map { $0.id }) ?? []
    responses.missing = Set(live + registered).subtracting(responses.received.map { $0.broker }).sorted()
    return responses
  }
}
