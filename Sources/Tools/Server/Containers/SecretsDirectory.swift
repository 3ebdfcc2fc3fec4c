import Configuration

/// The variables of the apache/kafka and Confluent images that name TLS stores and password files in `/etc/kafka/secrets`.
struct SecretsDirectory {
  static let variables: [String] = configList(
    """
    KAFKA_SSL_KEYSTORE_FILENAME, KAFKA_SSL_KEYSTORE_CREDENTIALS, KAFKA_SSL_KEY_CREDENTIALS, KAFKA_SSL_TRUSTSTORE_FILENAME,
    KAFKA_SSL_TRUSTSTORE_CREDENTIALS
    """)

  private let context: ContainerContext

  init(_ context: ContainerContext) { self.context = context }

  func apply() {
    let context = self.context
    let advertisesTLS = context[Keys.network.advertisedListeners.name]?.contains("SSL://") ?? false
    let verifiesClients = context[Keys.ssl.clientAuth.name]?.lowercased().hasPrefix("requ") ?? false
    for name in Self.variables {
      let key = KafkaVariables.key(of: name).replacing("filename", with: "location").replacing("credentials", with: "password")
      let path = context.path("/etc/kafka/secrets/" + trimmed(context.variables[name] ?? ""))
      // Where the images read the variable, it overrides the key. Elsewhere it only fills a gap.
      let overrides = advertisesTLS && (verifiesClients || !key.contains("truststore"))
      let isLocation = key.hasSuffix("location")
      guard overrides || context[key] == nil && (isLocation || context.files.exists(path)), context.take(name) != nil else { continue }
      if let value = isLocation ? path : context.read(path, for: name) {
        context.set(key, isLocation ? value : KafkaVariables.unescaped(value) ?? trimmed(value), from: name)
      }
    }
  }
}
