import Environment
import Metadata
import Model
import Wire

/// Describes ACLs, client quotas and SCRAM users from this node's metadata. The route has checked the client's permission.
final class SecurityDescribeApis: Sendable {
  private let cache: MetadataCache
  private let hasAuthorizer: Bool

  init(cache: MetadataCache, hasAuthorizer: Bool) { (self.cache, self.hasAuthorizer) = (cache, hasAuthorizer) }

  func handleDescribeAcls(_ context: RequestContext, _ request: DescribeAclsRequest) {
    do throws(ApiError) {
      guard self.hasAuthorizer else {
        throw ApiError(.securityDisabled, "ACLs are disabled: authorizer.class.name is not set on this node.")
      }
      context.respond(try request.response(from: self.cache.catalog.image.acls))
    } catch { context.reject(request, error) }
  }

  func handleDescribeClientQuotas(_ context: RequestContext, _ request: DescribeClientQuotasRequest) {
    do throws(ApiError) {
      context.respond(try request.response(from: self.cache.catalog.image.clientQuotas))
    } catch { context.reject(request, error) }
  }

  func handleDescribeUserScramCredentials(_ context: RequestContext, _ request: DescribeUserScramCredentialsRequest) {
    context.respond(request.response(from: self.cache.catalog.image.scramCredentials))
  }
}
