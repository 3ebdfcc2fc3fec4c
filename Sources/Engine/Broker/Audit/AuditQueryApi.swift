import AccessControl
import Auditing
import JSON
import Model
import NIOCore
import Wire

/// The `AuditQuery` field of DescribeCluster.
enum AuditQueryApi {
  static func handle(_ context: RequestContext, _ request: DescribeClusterRequest, log: (any AuditRecorder)?) {
    guard context.access?.allowsCluster(.alter) ?? true else { return context.reject(request, .denied(.alter, .cluster)) }
    guard let query = AuditQuery(text: request.auditQuery) else {
      return context.reject(request, ApiError(.invalidRequest, "The audit query is malformed."))
    }
    guard let log else { return context.respond(DescribeClusterResponse(auditReport: ByteBuffer(bytes: AuditSearch.disabledReport.bytes))) }
    log.search(query) { result in
      switch result {
      case .success(let report): context.respond(DescribeClusterResponse(auditReport: ByteBuffer(bytes: report)))
      case .failure(let error): context.reject(request, error)
      }
    }
  }
}
