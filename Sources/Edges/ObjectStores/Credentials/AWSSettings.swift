import ConfigCore
import Environment
import HTTPRequests
import NIOCore
import PosixDisk
import TLS

/// The broker's S3 keys, over the `AWS_` variables, over the profile.
struct AWSSettings {
  let config: S3Config
  private let environment: [String: String]
  /// Nil if neither file has it.
  private(set) var profile: [String: String]?
  /// The files that were searched for the profile, and why any was unreadable.
  private(set) var searched: [String] = []

  /// Reads the profile's files.
  init(_ config: S3Config, environment: [String: String]) throws(ObjectStoreError) {
    (self.config, self.environment) = (config, environment)
    for (variable, standard) in [("AWS_CONFIG_FILE", "~/.aws/config"), ("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials")] {
      let path: String = self[variable] ?? standard
      do {
        if let values = AWSProfile.values(of: self.profileName, in: try self.text(at: path)) {
          self.profile = values.merging(self.profile ?? [:]) { later, _ in later }
        }
        self.searched.append(path)
      } catch {
        // A service's home directory is often not readable.
        if error.kind != .notFound, path != standard { throw ObjectStoreError(.misconfigured, "\(variable): \(error)") }
        self.searched.append(error.description)
      }
    }
    guard S3Config.isRegion(self.region) else { throw ObjectStoreError(.misconfigured, "the region must be a name like eu-west-1") }
  }

  /// An empty variable is not set.
  subscript(variable: String) -> String? { AWSProfile.unquoted(self.environment[variable] ?? "") }

  var profileName: String { self["AWS_PROFILE"] ?? self["AWS_DEFAULT_PROFILE"] ?? "default" }

  var region: String { self.config.region ?? self.value(["AWS_REGION", "AWS_DEFAULT_REGION"], "region") ?? "us-east-1" }

  func value(_ variables: [String], _ profileKey: String) -> String? {
    variables.compactMap { self[$0] }.first ?? self.profile?[profileKey]
  }

  /// The first MiB of a file.
  func text(at path: String) throws(DiskError) -> String {
    let file: PosixFile = try PosixDisk().open(path.hasPrefix("~/") ? (self["HOME"] ?? "") + path.dropFirst() : path, .read)
    return AWSProfile.decode(Array(buffer: try file.bytes(in: 0..<min(Int(try file.byteCount()), 1 << 20))))
  }

  func endpoint(of service: String, region: String, given: String? = nil) throws(ObjectStoreError) -> HTTPURL {
    let text: String? = given ?? self.value(["AWS_ENDPOINT_URL_" + service, "AWS_ENDPOINT_URL"], "endpoint_url")
    return try Self.url(text ?? "https://" + self.host(of: service, region: region), of: service)
  }

  private func isOn(_ key: String) -> Bool { self.value(["AWS_" + key.uppercased()], key)?.lowercased() == "true" }

  private func host(of service: String, region: String) -> String {
    let (isChina, isDual): (Bool, Bool) = (region.hasPrefix("cn-"), self.isOn("use_dualstack_endpoint"))
    // GovCloud's only STS is a FIPS endpoint.
    let isFIPS: Bool = self.isOn("use_fips_endpoint") && (service == "S3" || isDual || !region.hasPrefix("us-gov-"))
    let name: String = service.lowercased() + (isFIPS ? "-fips" : "")
    if isDual, service != "S3" { return "\(name).\(region).api.\(isChina ? "amazonwebservices.com.cn" : "aws")" }
    return "\(name)\(isDual ? ".dualstack" : "").\(region).amazonaws.com\(isChina ? ".cn" : "")"
  }

  /// The variables and profile keys that would change the requests of AWS's own tools, and not ours.
  var ignored: [String] {
    let hasEndpoint: Bool = self.config.endpoint ?? self.value(["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"], "endpoint_url") != nil
    let prefixes: [String] =
      [
        "services", "s3.", "s3_", "ignore_configured_endpoint_urls", "max_attempts", "retry_mode", "defaults_mode", "request_checksum_",
        "response_checksum_", "auth_scheme_preference", "sigv4a_", "ec2_metadata_service_endpoint_mode", "metadata_service_",
        "duration_seconds", "security_token", "aws_security_token",
      ] + (hasEndpoint ? ["use_fips_endpoint", "use_dualstack_endpoint"] : [])
    func isIgnored(_ key: String, _ value: String?) -> Bool {
      guard let value = value?.lowercased(), value != "false" else { return false }
      return prefixes.contains(where: key.hasPrefix) || key == "sts_regional_endpoints" && value != "regional"
    }
    let variables: [String] = self.environment.keys.filter { $0.hasPrefix("AWS_") && isIgnored($0.dropFirst(4).lowercased(), self[$0]) }
    return variables.sorted() + (self.profile ?? [:]).filter { isIgnored($0.key, $0.value) }.keys.sorted().map { "the profile's \($0)" }
  }

  func url(ofBucket bucket: String, region: String) throws(ObjectStoreError) -> HTTPURL {
    let server: HTTPURL = try self.endpoint(of: "S3", region: region, given: self.config.endpoint)
    let path: String = server.target.prefix { $0 != "?" }.split(separator: "/").map { "/" + $0 }.joined()
    // AWS's certificate does not cover a name with dots.
    let isAWS: Bool = server.host.hasPrefix("s3.\(region).amazonaws.") || server.host == self.host(of: "S3", region: region)
    let fitsHost: Bool = isAWS && !bucket.contains { $0 == "." || $0 == "_" || $0.isUppercase }
    let isVirtual: Bool = self.config.addressingStyle == .auto ? fitsHost : self.config.addressingStyle == .virtual
    let scheme: String = server.usesTLS ? "https" : "http"
    return try Self.url(isVirtual ? "\(scheme)://\(bucket).\(server.authority)\(path)" : "\(server.origin)\(path)/\(bucket)", of: "S3")
  }

  static func url(_ text: String, of service: String) throws(ObjectStoreError) -> HTTPURL {
    if let url = HTTPURL(text) { return url }
    throw ObjectStoreError(.misconfigured, "the endpoint of \(service) must be an http:// or https:// URL without credentials")
  }

  /// Reads the trusted certificates.
  func pool(_ url: HTTPURL, _ limits: HTTPRequester.Limits, usesProxy: Bool = true) throws(ObjectStoreError) -> HTTPPool {
    var tls: HTTPRequester.TLSFactory?
    if url.usesTLS {
      let context: TLSContext
      do { context = try TLSContext(TLSSettings(caFile: self.value(["AWS_CA_BUNDLE"], "ca_bundle")), role: .client) } catch {
        throw ObjectStoreError(.misconfigured, "the trusted certificates (AWS_CA_BUNDLE) do not load: \(error)")
      }
      tls = { host in try context.makeClientHandler(host: host) }
    }
    let proxies: ProxySettings = ProxySettings(environment: usesProxy ? self.environment : [:])
    do { return try HTTPPool(url, limits: limits, proxies: proxies, tls: tls, on: ObjectStoreFactory.loop) } catch {
      throw ObjectStoreError(.misconfigured, error.description)
    }
  }
}
