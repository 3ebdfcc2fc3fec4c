/// How to reach S3. What is nil comes from the `AWS_` variables or the profile.
public struct S3Config: Sendable, Hashable {
  public enum AddressingStyle: String, Sendable, Hashable, CaseIterable { case auto, path, virtual }

  public var endpoint: String?
  public var region: String?
  public var addressingStyle: AddressingStyle = .auto
  public var usesInstanceCredentials: Bool

  public init(endpoint: String? = nil, region: String? = nil, usesInstanceCredentials: Bool = false) {
    (self.endpoint, self.region, self.usesInstanceCredentials) = (endpoint, region, usesInstanceCredentials)
  }

  init(_ reader: BrokerConfigReader) throws(ConfigError) {
    let keys: TieringKeys = Keys.tiering
    self.endpoint = reader.text(keys.s3Endpoint)
    self.region = reader.text(keys.s3Region)
    self.addressingStyle = try reader.read(keys.s3AddressingStyle)
    self.usesInstanceCredentials = try reader.read(keys.s3InstanceCredentialsEnable)
    if let text = self.endpoint?.lowercased(),
      !(text.hasPrefix("http://") || text.hasPrefix("https://")) || text.contains(where: { "@?#".contains($0) })
    {
      throw .invalid(keys.s3Endpoint.name, "[hidden]", "it must start with http:// or https://, and have no credentials or query")
    }
    if let region = self.region, !Self.isRegion(region) { throw .invalid(keys.s3Region.name, region, "it must be a name like eu-west-1") }
  }

  /// A region becomes part of a host name and of a header.
  public static func isRegion(_ text: String) -> Bool {
    !text.isEmpty && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-" || $0 == "_") }
  }
}
