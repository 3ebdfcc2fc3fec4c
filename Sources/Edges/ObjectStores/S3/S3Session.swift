import ConfigCore
import Environment
import FoundationEssentials
import HTTPRequests
import NIOCore

/// The address, connections and credentials for one bucket, for as long as the credentials last.
struct S3Session: Sendable {
  let pool: HTTPPool
  let basePath: String
  let region: String
  let credentials: AWSCredentials
  /// From then on, a new session is loaded in the background.
  let refreshTime: NIODeadline
  /// From then on, requests wait for the new one.
  let endTime: NIODeadline

  /// Blocks. Keeps the connections of `old` if the address is the same.
  ///
  /// - Parameter region: the one that the server has named.
  init(bucket: String, _ settings: AWSSettings, region: String?, old: HTTPPool?) throws(ObjectStoreError) {
    self.region = region ?? settings.region
    let url: HTTPURL = try settings.url(ofBucket: bucket, region: self.region)
    self.basePath = url.target == "/" ? "" : url.target
    self.credentials = try CredentialChain(settings: settings).load()
    if let old, old.url == url {
      self.pool = old
    } else {
      self.pool = try settings.pool(url, .init(connectMs: 5_000, readMs: 20_000, responseMebibytes: StoredObject.byteCountMax >> 20))
    }
    // Keys without an expiry are read again soon, because their file may change. Only the server can tell that credentials have expired.
    let lifetimeMs: Int64 = Int64(min(max(self.credentials.expiry?.timeIntervalSinceNow ?? 0, 2), 43_200) * 1_000)
    self.refreshTime = .now() + .milliseconds(lifetimeMs / 2)
    self.endTime = .now() + .milliseconds(lifetimeMs / 20 * 19)
  }
}
