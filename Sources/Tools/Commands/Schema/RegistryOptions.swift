import AccessControl
import ArgumentParser
import ClusterAdmin
import CommandSupport
import KafkaClient
import SchemaRegistry

/// Where the schema registry is.
struct RegistryOptions: ParsableArguments {
  @Option(
    help: ArgumentHelp("A schema registry, or several with commas. Default: $APUS_SCHEMA_REGISTRY, or the context's.", valueName: "url"))
  var schemaRegistry: String?

  func validate() throws {
    do { _ = try self.schemaRegistry.map { try RemoteRegistry(urls: $0) } } catch { throw ValidationError("\(error).") }
  }

  /// The URL in a properties file does not count: many have one, and it would change what existing commands print.
  func optionalClient(_ options: ClientOptions) throws -> RegistryClient? {
    try (self.schemaRegistry ?? options.sharedProfile().registryURL).map { try Self.client($0, options) }
  }

  func client(_ options: ClientOptions) throws -> RegistryClient {
    if let client = try self.optionalClient(options) { return client }
    let profile: ClientProfile = try options.sharedProfile()
    let isLocal: Bool = ["127.0.0.1:9092", "localhost:9092"].contains(profile.address)
    guard let url = profile.file.values["schema.registry.url"] ?? (isLocal ? "http://127.0.0.1:8081" : nil) else {
      throw ValidationError("Specify --schema-registry, or add it to the context.")
    }
    return try Self.client(url, options)
  }

  private static func client(_ urls: String, _ options: ClientOptions) throws -> RegistryClient {
    let (values, cluster): ([String: String], ClientConfiguration) = (try options.sharedProfile().file.values, try options.configuration())
    let prefix: String = "schema.registry."
    func value(_ key: String) -> String? { values[prefix + key] ?? values[key] }
    var registry: RemoteRegistry = try RemoteRegistry(urls: urls)
    registry.authorization =
      value("basic.auth.user.info").map(RemoteRegistry.basic) ?? value("bearer.auth.token").map { Secret("Bearer " + $0) }
    let tls: [(String, String)] = values.filter { $0.key.hasPrefix(prefix + "ssl.") }.map { (String($0.dropFirst(prefix.count)), $1) }
    if !tls.isEmpty { registry.tls = try ClientTLS(properties: Dictionary(uniqueKeysWithValues: tls)) }
    registry.clusterTLS = cluster.tls
    registry.clusterAuthorization = { try HTTPQuestion.authorization(cluster.sasl) }
    return registry.client
  }
}

/// The schema options of `apus consume`.
struct DecodingOptions: ParsableArguments {
  @OptionGroup var registry: RegistryOptions
  @Flag(help: "Leave the bytes as they are, although a registry is set.") var noSchema: Bool = false

  @Flag(help: "Leave the keys as they are. A binary number can look like a schema ID.") var rawKeys: Bool = false

  func decoder(_ options: ClientOptions, failsInOutage: Bool) throws -> RecordDecoder? {
    self.noSchema
      ? nil
      : try self.registry.optionalClient(options).map {
        RecordDecoder($0, skipsKeys: self.rawKeys, failsInOutage: failsInOutage) { StandardError.notice("Warning: \($0)") }
      }
  }
}

/// The schema options of `apus produce`.
struct EncodingOptions: ParsableArguments {
  @OptionGroup var common: DecodingOptions
  @Option(help: ArgumentHelp("Encode JSON values by this subject. Default: TOPIC-value.", valueName: "name")) var subject: String?
  @Option(help: ArgumentHelp("Its version. Default: the latest.", valueName: "n")) var schemaVersion: Int64?
  @Option(help: ArgumentHelp("Its Protobuf message. Default: the first.", valueName: "name")) var message: String?
  @Option(help: ArgumentHelp("Encode keys by this subject. Default: TOPIC-key, if it exists.", valueName: "name")) var keySubject: String?
  @Option(help: ArgumentHelp("The keys' Protobuf message.", valueName: "name")) var keyMessage: String?
  @Flag(help: "Put the schema's GUID into a header, instead of its ID before the data.") var schemaHeader: Bool = false

  private var needsValue: Bool { self.subject != nil || self.schemaVersion != nil || self.message != nil || self.schemaHeader }
  private var needsKey: Bool { self.keySubject != nil || self.keyMessage != nil }

  func validate() throws {
    if self.common.noSchema, self.needsValue || self.needsKey { throw ValidationError("--no-schema excludes the other schema options.") }
  }

  /// With a context's registry, a topic without subjects takes plain records.
  func encoders(for topic: String, mayCopy: Bool, _ options: ClientOptions) async throws -> JSONRecord.Encoders {
    let source: RegistryOptions = self.common.registry
    guard !self.common.noSchema,
      let registry = try self.needsValue || self.needsKey ? source.client(options) : source.optionalClient(options)
    else { return JSONRecord.Encoders() }
    let (keySubject, subject): (String, String) = (self.keySubject ?? topic + "-key", self.subject ?? topic + "-value")
    let key: RecordEncoder? =
      self.common.rawKeys && !self.needsKey
      ? nil
      : try await RecordEncoder(
        registry, subject: keySubject, isKey: true, message: self.keyMessage, usesHeader: self.schemaHeader)
    let value: RecordEncoder? = try await RecordEncoder(
      registry, subject: subject, isKey: false, version: self.schemaVersion, message: self.message, usesHeader: self.schemaHeader)
    if key == nil, self.needsKey { throw CommandFailure("subject '\(keySubject)' does not exist; see `apus schema list`") }
    for case let warning? in [key?.warning, value?.warning] { StandardError.notice("Warning: \(warning)") }
    var encoders: JSONRecord.Encoders = JSONRecord.Encoders(key: key, value: value)
    (encoders.original.registry, encoders.original.isWanted) = (registry, (!self.needsKey && !self.schemaHeader, !self.needsValue))
    if value == nil, self.needsValue || source.schemaRegistry != nil && key == nil {
      let reason: String = "subject '\(subject)' does not exist; create it with `apus schema register`, or name another with --subject"
      guard mayCopy, !self.needsValue else { throw CommandFailure(reason) }
      encoders.reasonToOnlyCopy = reason
    }
    return encoders
  }
}
