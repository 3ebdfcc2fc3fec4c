import AccessControl
import Controller
import Environment

/// The router and the handlers that broker and controller listeners share.
final class CommonApis: Sendable {
  let routes = RouteTable()
  let rejector: RequestRejector
  let auditor: RequestAuditor?
  let router: RequestRouter
  let apiVersions: ApiVersionsApi
  let loggers: LoggerConfigs
  let configs: DescribeConfigsApi
  let securityDescribe: SecurityDescribeApis
  let describeTokens: DescribeTokensApi
  let metadataLog: MetadataLogApis

  init(
    node: NodeContext, cache: MetadataCache, quorum: RaftDriver, metadata: MetadataSubscription, connectionWaits: ConnectionWaits,
    logLevels: (any LogLevels)?, tokenSigner: (any DelegationTokenSigner)?
  ) {
    self.rejector = RequestRejector(node: node)
    self.apiVersions = ApiVersionsApi(node: node, cache: cache, quorum: quorum, routes: self.routes)
    self.auditor = RequestAuditor(node: node, cache: cache)
    self.router = RequestRouter(
      node: node, routes: self.routes, rejector: self.rejector, apiVersions: self.apiVersions, auditor: self.auditor)
    self.loggers = LoggerConfigs(node: node, logLevels: logLevels)
    self.configs = DescribeConfigsApi(node: node, cache: cache, loggers: self.loggers)
    self.securityDescribe = SecurityDescribeApis(cache: cache, hasAuthorizer: node.authorization.authorizer != nil)
    self.describeTokens = DescribeTokensApi(node: node, metadata: metadata, signer: tokenSigner)
    self.metadataLog = MetadataLogApis(node: node, quorum: quorum, connectionWaits: connectionWaits)
  }
}
