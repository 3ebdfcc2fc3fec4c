/// The keys for TLS, SASL, authorization and quotas. None is dynamic, so no request can choose a file or a URL.
let securityConfigDefinitions: [ConfigDefinition] = Array(
  [tlsConfigs, saslConfigs, oauthConfigs, accessConfigs, httpConfigs, classConfigs].joined())

private let stockOnly: String = "Only Kafka's own classes are accepted. Apus has their behavior built in."

private let tlsConfigs: [ConfigDefinition] = [
  .broker("ssl.keystore.location", .string, nil, "The file with the node's private key and certificate chain: PEM, PKCS12 or JKS."),
  .broker("ssl.certificate.location", .string, nil, "A PEM file with the certificate chain, instead of a keystore."),
  .broker("ssl.key.location", .string, nil, "A PEM file with the private key, instead of a keystore."),
  .broker("ssl.ca.location", .string, nil, "A PEM file with the trusted CA certificates, instead of a truststore."),
  .broker("ssl.protocol", .string, "TLSv1.3", "TLSv1.3, TLSv1.2 or TLS. The versions in use come from ssl.enabled.protocols."),
  .broker("ssl.keystore.type", .string, "JKS", "The format of the keystore. Apus detects PEM, PKCS12 and JKS by content."),
  .broker("ssl.keystore.password", .password, nil, "The password of a PKCS12 or JKS keystore."),
  .broker("ssl.key.password", .password, nil, "The password of the private key, if it differs from the keystore's."),
  .broker("ssl.keystore.key", .password, nil, "The private key as PEM text."),
  .broker("ssl.keystore.certificate.chain", .password, nil, "The certificate chain as PEM text."),
  .broker("ssl.truststore.location", .string, nil, "The file with the trusted CA certificates: PEM, PKCS12 or JKS."),
  .broker("ssl.truststore.type", .string, "JKS", "The format of the truststore. Apus detects PEM, PKCS12 and JKS by content."),
  .broker("ssl.truststore.password", .password, nil, "The password of a PKCS12 or JKS truststore."),
  .broker("ssl.truststore.certificates", .password, nil, "The trusted CA certificates as PEM text."),
  .broker(
    "ssl.client.auth", .string, "none",
    "Whether clients present a certificate: none, requested or required. SASL_SSL and HTTP need the listener prefix."),
  .broker("ssl.enabled.protocols", .list, "TLSv1.2,TLSv1.3", "The TLS versions to accept."),
  .broker("ssl.cipher.suites", .list, nil, "The cipher suites to accept, by their IANA names."),
  .broker(
    "ssl.endpoint.identification.algorithm", .string, "https",
    "An empty value disables host name verification on connections to other nodes."),
  .broker("ssl.principal.mapping.rules", .string, "DEFAULT", "Rules that map the subject of a client certificate to a user name."),
  .broker(
    "ssl.reload.interval.ms", .int, "5000", .atLeast(0),
    "How often keystore and truststore files are checked for changes. 0 disables reloading."),
  .broker("ssl.allow.dn.changes", .boolean, "false", "Whether a keystore set as a dynamic config may have another subject."),
  .broker("ssl.allow.san.changes", .boolean, "false", "Whether a keystore set as a dynamic config may drop host names."),
]

private let saslConfigs: [ConfigDefinition] = [
  .broker(
    "sasl.enabled.mechanisms", .list, "GSSAPI",
    "Any of PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER. Required on SASL listeners: GSSAPI is not supported."),
  .broker("sasl.mechanism.inter.broker.protocol", .string, "GSSAPI", "The mechanism with which this node logs in to brokers."),
  .broker("sasl.mechanism.controller.protocol", .string, "GSSAPI", "The mechanism with which this node logs in to controllers."),
  .broker(
    "sasl.jaas.config", .password, nil, "The node's own login and the PLAIN users. Needs the prefix listener.name.LISTENER.MECHANISM."),
  .broker(
    "java.security.auth.login.config", .string, nil,
    "A JAAS file, used where sasl.jaas.config is not set. In Kafka this is a JVM system property."),
  .broker(
    "sasl.scram.initial.users", .password, nil,
    "The first SCRAM users, each as SCRAM-SHA-512=[name=NAME,password=PASSWORD], separated by semicolons."),
  .broker("sasl.scram.initial.users.file", .string, nil, "A file with more entries for sasl.scram.initial.users, one per line."),
  .broker("sasl.server.max.receive.size", .int, "524288", .atLeast(1), "The largest request accepted before login, in bytes."),
  .broker("connections.max.reauth.ms", .long, "0", "The time after which a SASL client must authenticate again. 0 sets no limit."),
  .broker("connection.failed.authentication.delay.ms", .int, "100", .atLeast(0), "The delay before a failed login is reported."),
  .broker(
    "connection.authentication.timeout.ms", .int, "10000", .atLeast(1),
    "The time that a new connection has for its TLS handshake and SASL login."),
  .broker(
    "max.unauthenticated.connections", .int, "1024", .atLeast(1),
    "The maximum number of connections per listener that have not finished authenticating."),
]

private let oauthConfigs: [ConfigDefinition] = [
  .broker("sasl.oauthbearer.jwks.endpoint.url", .string, nil, "The URL of the identity provider's signing keys."),
  .broker("sasl.oauthbearer.jwks.endpoint.refresh.ms", .long, "3600000", "How often the signing keys are fetched again."),
  .broker("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", .long, "100", "The first delay after a failed fetch of the signing keys."),
  .broker(
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", .long, "10000", "The longest delay after a failed fetch of the signing keys."),
  .broker("sasl.oauthbearer.expected.issuer", .string, nil, "The iss claim that a token must have. Required for OAUTHBEARER."),
  .broker("sasl.oauthbearer.expected.audience", .list, nil, "A token's aud claim must contain one of these. Required for OAUTHBEARER."),
  .broker("sasl.oauthbearer.clock.skew.seconds", .int, "30", "The tolerance for the times in a token."),
  .broker("sasl.oauthbearer.sub.claim.name", .string, "sub", "The claim that holds the user name."),
  .broker("sasl.oauthbearer.token.endpoint.url", .string, nil, "Where this node gets its own token, if nodes log in with OAUTHBEARER."),
  .broker("sasl.oauthbearer.client.credentials.client.id", .string, nil, "The client ID for the token endpoint."),
  .broker("sasl.oauthbearer.client.credentials.client.secret", .password, nil, "The client secret for the token endpoint."),
  .broker("sasl.oauthbearer.scope.claim.name", .string, "scope", "The claim that holds the scopes. ACLs do not use them."),
  .broker("sasl.oauthbearer.header.urlencode", .boolean, "false", "Whether the client ID and secret are URL-encoded."),
  .broker("sasl.login.connect.timeout.ms", .int, nil, "The timeout for connecting to the identity provider."),
  .broker("sasl.login.read.timeout.ms", .int, nil, "The timeout for a response from the identity provider."),
  .broker("sasl.oauthbearer.scope", .string, nil, "The scope to request from the token endpoint."),
]

private let accessConfigs: [ConfigDefinition] = [
  .broker("authorizer.class.name", .string, nil, "Set to \(JavaClasses.standardAuthorizer) to enforce ACLs."),
  .broker("super.users", .string, nil, "Principals that bypass ACLs, separated by semicolons: User:admin;User:node."),
  .broker("allow.everyone.if.no.acl.found", .boolean, "false", "Whether everyone may use a resource that no ACL covers."),
  .broker(
    "early.start.listeners", .string, nil, "The listeners that serve requests before ACLs are loaded. Defaults to the controller listeners."
  ),
  .broker("config.providers", .list, nil, "The providers that resolve references to secrets in static configuration: file, dir or env."),
  .broker("quota.window.num", .int, "11", .atLeast(1), "For how many windows request time above request_percentage is remembered."),
  .broker("quota.window.size.seconds", .int, "1", .atLeast(1), "How many seconds of unused quota a client can save for a burst."),
  .broker("controller.quota.window.num", .int, "11", .atLeast(1), "How many windows of controller_mutation_rate a client can use at once."),
  .broker("controller.quota.window.size.seconds", .int, "1", .atLeast(1), "The length of one window of controller_mutation_rate."),
  .broker(
    "max.connection.creation.rate", .int, "2147483647", .atLeast(0),
    "The maximum number of new connections per second, for the broker or for one listener."),
]

private let httpConfigs: [ConfigDefinition] = [
  .broker("http.ssl.enable", .boolean, "false", "Whether http.listener uses HTTPS, with the keys listener.name.http.ssl.* or ssl.*."),
  .broker(
    "http.metrics.token", .password, nil,
    "If set, /metrics requires this value as a Bearer token or as the password of Basic authentication."),
  .broker(
    "console.listener.name", .string, nil,
    "The broker listener through which the console connects and its users log in. Defaults to the first SASL listener."),
  .broker("console.session.timeout.ms", .int, "28800000", .atLeast(1), "The time after which a console user must log in again."),
]

private let classConfigs: [ConfigDefinition] = [
  .broker("principal.builder.class", .class, "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder", stockOnly),
  .broker("sasl.client.callback.handler.class", .class, nil, stockOnly),
  .broker("sasl.login.callback.handler.class", .class, nil, stockOnly),
  .broker("sasl.login.class", .class, nil, stockOnly),
  .broker("sasl.oauthbearer.jwt.retriever.class", .class, "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever", stockOnly),
  .broker("sasl.oauthbearer.jwt.validator.class", .class, "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator", stockOnly),
  .broker("sasl.server.callback.handler.class", .class, nil, stockOnly),
  .broker("ssl.engine.factory.class", .class, nil, stockOnly),
]
