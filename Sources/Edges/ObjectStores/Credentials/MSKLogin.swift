import AccessControl
import Base
import ConfigCore
import Environment
import FoundationEssentials
import NIOCore
import SASL
import Synchronization

/// The IAM login of Amazon MSK: OAUTHBEARER, with a presigned URL as the token.
package final class MSKLogin: Sendable {
  private static let harmlessOptions: [String] = ["awsDebugCreds", "awsMaxRetries", "awsMaxBackOffTimeMs", "awsAddDefaultProviders"]

  private let environment: [String: String]
  private let cached: Mutex<(credentials: AWSCredentials, region: String, end: Date)?> = Mutex(nil)

  private init(environment: [String: String]) { self.environment = environment }

  /// Nil unless the properties ask for this login.
  package static func settings(lookup: (String) -> String?, environment: [String: String]) throws(SASLError) -> SASLClientSettings? {
    guard var options = try MSKProperties.options(lookup) else { return nil }
    var environment: [String: String] = environment
    if let profile = options.removeValue(forKey: "awsProfileName") {
      environment["AWS_PROFILE"] = profile
      for name in ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN"] { environment[name] = nil }
    }
    // Ignoring a role would log in as someone else.
    if let name = options.keys.filter({ !Self.harmlessOptions.contains($0) }).min() {
      throw SASLError("sasl.jaas.config: \(name.debugDescription) is not supported; use awsProfileName, or the AWS_ variables")
    }
    let login: MSKLogin = MSKLogin(environment: environment)
    let isPlaintext: Bool = lookup("security.protocol")?.uppercased() == "SASL_PLAINTEXT"
    let signer: TokenSigner = TokenSigner { host in
      if !isPlaintext || ["localhost", "127.0.0.1", "::1"].contains(host) { return login.token(for: host) }
      return .failure(SASLError("MSK's IAM login needs security.protocol=SASL_SSL: anyone who sees its token can use it"))
    }
    return SASLClientSettings(mechanism: .oauthBearer, credentials: .signedToken(signer))
  }

  /// Blocks.
  private func token(for host: String) -> Result<Secret, SASLError> {
    do throws(ObjectStoreError) {
      let (credentials, region): (AWSCredentials, String) = try self.identity()
      return .success(Self.token(region: SourceProduct.mskRegion(of: host) ?? region, by: credentials, at: .now))
    } catch { return .failure(SASLError("MSK's IAM login: \(error)", isRetriable: error.kind == .throttled || error.kind == .unavailable)) }
  }

  private func identity() throws(ObjectStoreError) -> (AWSCredentials, String) {
    if let known = self.cached.withLock({ $0 }), Date.now < known.end { return (known.credentials, known.region) }
    let settings: AWSSettings = try AWSSettings(S3Config(usesInstanceCredentials: true), environment: self.environment)
    let (credentials, region): (AWSCredentials, String) = (try CredentialChain(settings: settings).load(), settings.region)
    self.cached.withLock { $0 = (credentials, region, Date.now + (credentials.expiry?.timeIntervalSinceNow ?? 4) / 2) }
    return (credentials, region)
  }

  static func token(region: String, by credentials: AWSCredentials, at date: Date) -> Secret {
    let signature: RequestSignature = RequestSignature(service: "kafka-cluster", region: region, by: credentials, at: date)
    let parameters: [(String, String?)] = [
      ("Action", "kafka-cluster:Connect"), ("X-Amz-Algorithm", signature.algorithm), ("X-Amz-Credential", signature.credential),
      ("X-Amz-Date", signature.time), ("X-Amz-Expires", "900"), ("X-Amz-Security-Token", credentials.token?.revealedText),
      ("X-Amz-SignedHeaders", "host"),
    ]
    let query: String = parameters.compactMap { name, value in value.map { "\(name)=\(S3Request.encoded($0))" } }.joined(separator: "&")
    let host: String = "kafka.\(region).amazonaws.com"
    let signed: String = signature.sign("GET\n/\n\(query)\nhost:\(host)\n\nhost\n\(S3Request.sha256(ByteBuffer()))")
    return Secret(Base64Text.urlSafe(Array("https://\(host)/?\(query)&X-Amz-Signature=\(signed)&User-Agent=apus".utf8)))
  }
}
