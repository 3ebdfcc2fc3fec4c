import AccessControl
import Model
import NIOCore
import Wire

/// What a broker may coordinate, by Kafka's numbers.
enum CoordinatorKind: Int8, Sendable {
  case group = 0
  case transaction = 1
}

extension ClusterClient {
  /// Runs `body` on the loop.
  func onLoopNow(_ body: @escaping @Sendable (ClusterClient) -> Void) async {
    _ = try? await self.onLoop {
      body(self)
      return self.eventLoop.makeSucceededVoidFuture()
    }
  }

  /// Runs `body` with the broker that coordinates the group or transactional id, again after failures that pass.
  ///
  /// - Parameter operation: the permission that `body` needs. It implies the DESCRIBE that the lookup needs, so a denial names it.
  @inline(never) @_semantics("optimize.sil.specialize.generic.never")
  func withCoordinator<Value: Sendable>(
    of key: String, _ what: String, kind: CoordinatorKind = .group, needs operation: AclOperation = .describe,
    _ body: (Int32) async throws(KafkaError) -> Value
  ) async throws(KafkaError) -> Value {
    try await self.retrying("\(what) \(key)") { () throws(KafkaError) in
      let request = FindCoordinatorRequest(key: key, keyType: kind.rawValue, coordinatorKeys: [key])
      let found = try await self.send(request, to: .any)
      let (node, code, message) =
        found.coordinators.first.map { ($0.nodeId, $0.errorCode, $0.errorMessage) } ?? (found.nodeId, found.errorCode, found.errorMessage)
      if code != .none {
        throw KafkaError(code, message, about: "coordinator of \(kind == .group ? "group" : "transactional id") \(key)", needs: operation)
      }
      let isKnown = try await self.onLoop { self.eventLoop.makeSucceededFuture(self.metadata.brokers[node] != nil) }
      if !isKnown { try await self.onLoop { self.refreshMetadata() } }
      return try await body(node)
    }
  }
}
