import AccessControl
import ConfigCore
import Environment
import HTTPRequests
import JSON
import NIOCore
import NIOHTTP1

/// Takes the credentials from the first source that is configured. A failure of that source is an error: the next is another identity.
struct CredentialChain {
  /// Loopback, and the agents of ECS and EKS.
  private static let containerHosts: [String] = ["localhost", "127.0.0.1", "::1", "169.254.170.2", "169.254.170.23", "fd00:ec2::23"]

  let settings: AWSSettings

  /// Blocks.
  func load() throws(ObjectStoreError) -> AWSCredentials {
    let settings: AWSSettings = self.settings
    if let keys = try self.keys(from: "the environment", { settings[$0.uppercased()] }) { return keys }
    if let file = settings["AWS_WEB_IDENTITY_TOKEN_FILE"] { return try self.assumeRole(tokenFile: file) }
    if let file = settings.profile?["web_identity_token_file"] { return try self.assumeRole(tokenFile: file) }
    let profile: String = "profile \(settings.profileName.debugDescription)"
    if settings.profile?["role_arn"] == nil, let keys = try self.keys(from: profile, { settings.profile?[$0] }) { return keys }
    for key in ["role_arn", "credential_process", "sso_session", "sso_start_url"] where settings.profile?[key] != nil {
      throw ObjectStoreError(.denied, "\(profile) uses \(key), but Apus supports only access keys and web_identity_token_file")
    }
    let files: String = settings.searched.joined(separator: "; ")
    if settings.profile == nil, settings.profileName != "default" { throw ObjectStoreError(.denied, "\(profile) is not found (\(files))") }
    guard settings.config.usesInstanceCredentials else {
      throw ObjectStoreError(
        .denied,
        "no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, AWS_WEB_IDENTITY_TOKEN_FILE or "
          + "\(Keys.tiering.s3InstanceCredentialsEnable.name)=true, or add keys to \(profile) (\(files))")
    }
    let relative: String? = settings["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"].map { "http://169.254.170.2" + $0 }
    if let url = relative ?? settings["AWS_CONTAINER_CREDENTIALS_FULL_URI"] { return try self.container(url) }
    return try self.instance()
  }

  private func keys(from source: String, _ value: (String) -> String?) throws(ObjectStoreError) -> AWSCredentials? {
    let (keyID, secret): (String?, String?) = (value("aws_access_key_id"), value("aws_secret_access_key"))
    if keyID == nil, secret == nil { return nil }
    return try AWSCredentials(from: source, keyID: keyID, secret: secret, token: value("aws_session_token"))
  }

  private func assumeRole(tokenFile: String) throws(ObjectStoreError) -> AWSCredentials {
    guard let role = self.settings.value(["AWS_ROLE_ARN"], "role_arn") else {
      throw ObjectStoreError(.denied, "a web identity token needs AWS_ROLE_ARN, or role_arn in the profile")
    }
    let token: String = try self.token(at: tokenFile)
    let session: String = self.settings.value(["AWS_ROLE_SESSION_NAME"], "role_session_name") ?? "apus"
    let form: String =
      "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=\(S3Request.encoded(role))"
      + "&RoleSessionName=\(S3Request.encoded(session))&WebIdentityToken=\(S3Request.encoded(token))"
    let url: HTTPURL = try self.settings.endpoint(of: "STS", region: self.settings.region)
    let xml = try self.request("STS", .POST, url, ["Content-Type": "application/x-www-form-urlencoded"], form: form, secret: token).xml
    return try AWSCredentials(
      from: "the response of STS", keyID: xml["AccessKeyId"], secret: xml["SecretAccessKey"], token: xml["SessionToken"],
      expiry: xml["Expiration"])
  }

  private func container(_ text: String) throws(ObjectStoreError) -> AWSCredentials {
    let service: String = "the container's credential service"
    let url: HTTPURL = try AWSSettings.url(text, of: service)
    guard url.usesTLS || Self.containerHosts.contains(url.host) else {
      throw ObjectStoreError(.misconfigured, "\(service) must use HTTPS, or be on loopback or at the address of the ECS or EKS agent")
    }
    var token: String? = self.settings["AWS_CONTAINER_AUTHORIZATION_TOKEN"]
    if let file = self.settings["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"] { token = try self.token(at: file) }
    let response: AWSResponse = try self.request(service, .GET, url, token.map { ["Authorization": $0] } ?? [:], secret: token ?? "")
    return try self.credentials(json: String(buffer: response.http.body), from: service)
  }

  /// IMDSv2.
  private func instance() throws(ObjectStoreError) -> AWSCredentials {
    let service: String = "the instance metadata service"
    if self.settings["AWS_EC2_METADATA_DISABLED"]?.lowercased() == "true" {
      throw ObjectStoreError(.denied, "no credentials: AWS_EC2_METADATA_DISABLED turns \(service) off")
    }
    let endpoint: String? = self.settings.value(["AWS_EC2_METADATA_SERVICE_ENDPOINT"], "ec2_metadata_service_endpoint")
    let origin: String = try AWSSettings.url(endpoint ?? "http://169.254.169.254", of: service).origin
    func text(_ path: String, token: String?) throws(ObjectStoreError) -> String {
      let headers: HTTPHeaders = token.map { ["X-aws-ec2-metadata-token": $0] } ?? ["X-aws-ec2-metadata-token-ttl-seconds": "60"]
      let url: HTTPURL = try AWSSettings.url(origin + "/latest/" + path, of: service)
      return trimmed(String(buffer: try self.request(service, token == nil ? .PUT : .GET, url, headers, secret: token ?? "").http.body))
    }
    let (token, roles): (String, String) = (try text("api/token", token: nil), "meta-data/iam/security-credentials/")
    return try self.credentials(json: try text(roles + text(roles, token: token), token: token), from: service)
  }

  private func credentials(json: String, from service: String) throws(ObjectStoreError) -> AWSCredentials {
    let object: JSONValue? = try? JSONParser.parse(json)
    func text(_ name: String) -> String? { if case .string(let text)? = object?[name], !text.isEmpty { text } else { nil } }
    return try AWSCredentials(
      from: "the response of \(service)", keyID: text("AccessKeyId"), secret: text("SecretAccessKey"), token: text("Token"),
      expiry: text("Expiration"))
  }

  private func token(at path: String) throws(ObjectStoreError) -> String {
    do { return trimmed(try self.settings.text(at: path)) } catch { throw ObjectStoreError(.denied, "no token: \(error)") }
  }

  /// Only STS, which gets a form, is reached through a proxy. The other services are local.
  private func request(
    _ service: String, _ method: HTTPMethod, _ url: HTTPURL, _ headers: HTTPHeaders, form: String? = nil, secret: String
  ) throws(ObjectStoreError) -> AWSResponse {
    let pool: HTTPPool = try self.settings.pool(url, .init(connectMs: 3_000, readMs: 8_000, responseMebibytes: 1), usesProxy: form != nil)
    let http: HTTPPool.Response
    do { http = try pool.send(method, url.target, headers: headers, body: form.map { ByteBuffer(string: $0) }).wait() } catch {
      throw ObjectStoreError(.unavailable, "no credentials from \(service): \(url.origin): \(error)")
    }
    let response: AWSResponse = AWSResponse(http: http, origin: url.origin, secrets: [Secret(secret)])
    if http.status == 200 { return response }
    let error: ObjectStoreError = response.error()
    throw ObjectStoreError(
      [.throttled, .unavailable].contains(error.kind) ? error.kind : .denied, "no credentials from \(service): \(error)")
  }
}
