/// The keys for principals, authorization, config providers and quotas.
public final class AccessKeys: KeyGroup {
  public let authorizerClassName: BrokerKey<String> = .init(
    "authorizer.class.name", .string, nil, kafka: .has, traits: [.protectsNode, .rejectsEmptyReference],
    "Set to \(JavaClasses.standardAuthorizer) to enforce ACLs.")
  public let superUsers: BrokerKey<String> = .init(
    "super.users", .string, nil, kafka: .has,
    "Principals that bypass ACLs, separated by semicolons: User:admin;User:node.")
  public let allowEveryoneIfNoACLFound: BrokerKey<Bool> = .init(
    "allow.everyone.if.no.acl.found", .boolean, "false", kafka: .has, traits: [.defaultIfInvalid, .safeValue("false")],
    "Whether everyone may use a resource that no ACL covers.")
  public let earlyStartListeners: BrokerKey<String> = .init(
    "early.start.listeners", .listText, nil, kafka: .has,
    "The listeners that serve requests before ACLs are loaded. Defaults to the controller listeners.")
  public let configProviders: BrokerKey<[String]> = .init(
    "config.providers", .list, nil, dynamic: .cluster, kafka: .has, traits: [.staticValueOnly],
    "The providers that resolve references to secrets in static configuration: file, dir or env.")
  public let mirrorAWSLoginEnable: BrokerKey<Bool> = .init(
    "mirror.aws.login.enable", .boolean, "false", kafka: .lacks,
    """
    Whether mirrors may log in to Amazon MSK with this broker's AWS credentials, including those of its instance or pod. Whoever may \
    create a mirror can then use the broker's rights in MSK. Specific to Apus.
    """)
  public let quotaWindowNum: BrokerKey<Int> = .init(
    "quota.window.num", .int, "11", .atLeast(1), kafka: .has,
    "For how many windows request time above request_percentage is remembered.")
  public let quotaWindowSizeSeconds: BrokerKey<Int> = .init(
    "quota.window.size.seconds", .int, "1", .atLeast(1), kafka: .has,
    "How many seconds of unused quota a client can save for a burst.")
  public let controllerQuotaWindowNum: BrokerKey<Int> = .init(
    "controller.quota.window.num", .int, "11", .atLeast(1), kafka: .has,
    "How many windows of controller_mutation_rate a client can use at once.")
  public let controllerQuotaWindowSizeSeconds: BrokerKey<Int> = .init(
    "controller.quota.window.size.seconds", .int, "1", .atLeast(1), kafka: .has,
    "The length of one window of controller_mutation_rate.")
  public let maxConnectionCreationRate: BrokerKey<Int> = .init(
    "max.connection.creation.rate", .int, "2147483647", .atLeast(0), dynamic: .listenerLimit, kafka: .has,
    traits: [.perListener, .kafkaMinimum(1)],
    "The maximum number of new connections per second, for the broker or for one listener.")
  public let principalBuilderClass: BrokerKey<String> = .init(
    "principal.builder.class", .class, "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
    dynamic: .listenerSetup, kafka: .has, traits: [.perListener, .protectsListeners],
    JavaClasses.documentation)
}
