import AccessControl
import Auditing
import JSON
import KafkaClient
import Model
import NIOCore
import Wire

/// The responses of all nodes to one audit query.
package struct AuditSurvey: Sendable {
  package private(set) var reports: [(node: Int32, report: JSONValue)] = []
  /// Why lines may be missing.
  package private(set) var gaps: [String] = []

  /// Throws if no node responds.
  package init(_ query: AuditQuery, _ configuration: ClientConfiguration) async throws {
    let admin: KafkaAdmin = KafkaAdmin(configuration)
    do { try await self.collect(query, admin, configuration) } catch {
      await admin.close()
      throw error
    }
    await admin.close()
  }

  private mutating func collect(_ query: AuditQuery, _ admin: KafkaAdmin, _ configuration: ClientConfiguration) async throws {
    let nodes: [Int32] = try await admin.describeCluster(includingFenced: true).brokers.map { $0.id }
    async let description: QuorumDescription? = Self.describeQuorum(configuration)
    let failure: KafkaError? = await self.ask(nodes, query, admin)
    if let failure, self.reports.isEmpty { throw failure }
    guard let quorum = await description else { return self.gaps.append("the quorum cannot be described, so there may be further nodes") }
    let others: [Int32] = Set((quorum.voters + quorum.observers).map { $0.id }).subtracting(nodes).sorted()
    let endpoints: [QuorumEndpoint] = configuration.asksControllers ? [] : quorum.endpoints.filter { others.contains($0.node) }
    let controllers: [Int32] = Set(endpoints.map { $0.node }).sorted()
    let advice: String = "; try \(configuration.asksControllers ? "--bootstrap" : "--bootstrap-controller")"
    for node in others where !controllers.contains(node) {
      self.gaps.append("node \(node) could not be asked: its address is unknown\(advice)")
    }
    if controllers.isEmpty { return }
    var direct: ClientConfiguration = configuration
    (direct.bootstrap, direct.asksControllers) = (endpoints.map { $0.address }, true)
    let second: KafkaAdmin = KafkaAdmin(direct)
    _ = await self.ask(controllers, query, second, advice: advice)
    await second.close()
  }

  /// Uses connections of its own. Without a quorum the request waits, and so would every query behind it.
  private static func describeQuorum(_ configuration: ClientConfiguration) async -> QuorumDescription? {
    let admin: KafkaAdmin = KafkaAdmin(configuration)
    let description: QuorumDescription? = try? await admin.describeQuorum()
    await admin.close()
    return description
  }

  /// Empty if the node does not know the query.
  private static func report(of node: Int32, _ query: AuditQuery, _ cluster: ClusterClient) async throws -> ByteBuffer {
    try await cluster.onLoop { cluster.refreshMetadata(topics: []) }
    let request: DescribeClusterRequest = .init(endpointType: cluster.configuration.asksControllers ? 2 : 1, auditQuery: query.text)
    let response: DescribeClusterResponse = try await cluster.send(request, to: .node(node))
    if response.errorCode != .none { throw KafkaError(response.errorCode, response.errorMessage, about: "the audit log", needs: .alter) }
    return response.auditReport
  }

  /// Returns a failure, if there was one.
  private mutating func ask(_ nodes: [Int32], _ query: AuditQuery, _ admin: KafkaAdmin, advice: String = "") async -> KafkaError? {
    let tasks: [Task<ByteBuffer, any Error>] = nodes.map { node in Task { try await Self.report(of: node, query, admin.cluster) } }
    var failure: KafkaError?
    for (node, task) in zip(nodes, tasks) {
      do {
        let bytes: ByteBuffer = try await task.value
        guard let report = bytes.withUnsafeReadableBytes({ try? JSONParser.parse($0) }), case .array(let gaps)? = report["gaps"] else {
          self.gaps.append("node \(node) has no audit log: it runs Kafka or an older Apus")
          continue
        }
        self.reports.append((node, report))
        for case .string(let gap) in gaps { self.gaps.append("node \(node): \(gap)") }
      } catch {
        if failure?.code != .clusterAuthorizationFailed { failure = error as? KafkaError }
        let isDown: Bool = (error as? KafkaError)?.kind == .connection && advice.isEmpty
        self.gaps.append("node \(node) could not be asked: \(error)\(isDown ? "; if it is down, start it and ask again" : advice)")
      }
    }
    return failure
  }
}
