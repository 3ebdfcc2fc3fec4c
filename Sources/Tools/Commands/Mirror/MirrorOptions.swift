import ArgumentParser
import Base
import CommandSupport
import ConfigCore
import FoundationEssentials
import KafkaClient
import Mirrors
import NIOCore
import SASL
import TLS
import Wire

/// The settings of `apus mirror create` and `alter`.
struct MirrorOptions: ParsableArguments {
  @Option(help: ArgumentHelp("The source's bootstrap servers, as this cluster's brokers reach them.", valueName: "host:port"))
  var source: String?

  @Option(help: ArgumentHelp("Java or librdkafka client properties with the TLS and SASL settings for the source.", valueName: "file"))
  var sourceConfig: String?

  @Option(help: ArgumentHelp("Copy the topics whose whole name matches.", valueName: "regex")) var topics: String?
  @Option(help: ArgumentHelp("Leave out the topics whose whole name matches.", valueName: "regex")) var exclude: String?
  @Option(help: ArgumentHelp("Copy the offsets of the matching groups. Default: all.", valueName: "regex")) var groups: String?
  @Flag(inversion: .prefixedNo, help: "Copy the ACLs of the topics, groups and transactional IDs.") var acls: Bool?
  @Option(help: ArgumentHelp("Bytes per second for each broker, such as 50MB, or off.", valueName: "rate")) var throttle: String?
  @Option(help: "Of new copies. Default: 3, or the source's if that is higher, as far as there are brokers.") var replicationFactor: Int16?

  @Option(help: ArgumentHelp("How often topics, configs, ACLs and group offsets are copied. Default: 5s.", valueName: "duration"))
  var interval: DurationArgument?

  @Option(
    help: ArgumentHelp(
      "A topic config for all copies, instead of the source's. Repeatable. An empty value ends that.", valueName: "key=value"))
  var config: [PairArgument] = []

  func validate() throws {
    if self.source?.contains("/") == true { throw ValidationError("--source takes HOST:PORT, not a URL.") }
    if let throttle, throttle.lowercased() != "off", ByteCountArgument(argument: throttle)?.byteCount ?? 0 <= 0 {
      throw ValidationError("--throttle must be a size such as 50MB, or off.")
    }
  }

  func request(_ operation: MirrorOperation, _ name: String) throws -> AlterMirrorRequest {
    let file: ClientProperties? = try self.sourceConfig.map {
      try ClientProperties(file: $0, environment: ProcessInfo.processInfo.environment, isForMirror: true)
    }
    let source: String? = try (self.source ?? (operation != .alter ? file?.bootstrap : nil)).map {
      try BootstrapServers($0).addresses.map { "\($0)" }.joined(separator: ",")
    }
    if operation != .alter, source == nil || self.topics == nil { throw ValidationError("--source and --topics are required.") }
    let values: [(MirrorSettings.Key, String?)] = [
      (.source, source), (.topics, self.topics), (.excludedTopics, self.exclude), (.groups, self.groups), (.acls, self.acls?.description),
      (.replicationFactor, self.replicationFactor?.description), (.interval, self.interval?.duration.wholeMilliseconds.description),
    ]
    try NameCheck.validate([name] + values.compactMap { $0.1 }.filter { !$0.isEmpty })
    var request: AlterMirrorRequest = AlterMirrorRequest(operation, name)
    for case (let key, let value?) in values { request.configs.append(.init(name: key.rawValue, value: value)) }
    if let throttle {
      request.configs.append(
        .init(name: MirrorSettings.Key.throttle.rawValue, value: ByteCountArgument(argument: throttle)?.byteCount.description))
    }
    for pair in self.config {
      try NameCheck.validate([ConfigOverrides.prefix + pair.name + pair.value])
      let value: String? = pair.value.isEmpty ? nil : try ConfigUnits.convert(pair.value, of: pair.name)
      request.configs.append(.init(name: ConfigOverrides.prefix + pair.name, value: value))
    }
    request.credentials = try file.map(Self.credentials)
    if request.configs.isEmpty, file == nil { throw ValidationError("Specify a setting to change.") }
    return request
  }

  /// Key stores are sent whole, so that no broker needs the files.
  private static func credentials(_ file: ClientProperties) throws -> [AlterMirrorRequest.Credential] {
    guard file.usesTLS || file.usesSASL else { return [] }
    let keys: [String] =
      ["security.protocol"] + (file.usesTLS ? TLSSettings.keys : [])
      + (file.usesSASL ? SASLClientSettings.keys + MSKProperties.handlerKeys : [])
    // Its errors name the files. Only the brokers can resolve references.
    if file.usesTLS, !TLSSettings.keys.contains(where: { MirrorSecrets.hasReference(file.values[$0] ?? "") }) {
      _ = try ClientTLS(properties: file.values)
    }
    return try Set(keys).sorted().compactMap { key in
      guard let value = file.values[key] else { return nil }
      guard key.hasSuffix(".location"), !MirrorSecrets.hasReference(value) else {
        return .init(name: key, value: ByteBuffer(string: value))
      }
      let path: String = configList(value).joined(separator: ",")
      if path.isEmpty || path == "probe" { return nil }
      do { return .init(name: key, value: ByteBuffer(bytes: try Descriptor.readAll(path, byteCountMax: 1 << 20))) } catch {
        throw CommandFailure("\(key): cannot read the file \(path): \(error)")
      }
    }
  }
}
