import Environment
import NIOHTTP1

/// What is known of the ways in which a server differs from AWS.
struct S3Dialect: Sendable {
  var isAWS: Bool = false
  /// Google Cloud Storage ignores `If-Match` and `If-None-Match` on writes, and compares generations instead.
  var isGoogle: Bool = false
  /// Many versions of Ceph compare `If-Match` with the ETag's bare text. Only `StoreProbe` sets it.
  var omitsQuotes: Bool = false
  var isCeph: Bool = false
  var deletesInBatches: Bool = true
  var keepsVersions: Bool = false
  /// It compares a body with its signed SHA-256. SeaweedFS checks only `Content-MD5`, which is slower.
  var verifiesPayloadHash: Bool = false

  mutating func note(_ headers: HTTPHeaders) {
    self.verifiesPayloadHash = ["AmazonS3", "MinIO"].contains(headers.first(name: "Server"))
    if headers.contains(name: "X-GUploader-UploadID") { (self.isGoogle, self.deletesInBatches) = (true, false) }
    // Ceph's request IDs are `tx`, 21 hexadecimal digits, the time and the zone.
    let id: [Substring] = (headers.first(name: "x-amz-request-id") ?? "").split(separator: "-")
    if id.count > 2 && id[0].hasPrefix("tx0") || headers.first(name: "Server")?.hasPrefix("Ceph") == true { self.isCeph = true }
    // Cloudflare R2 names a version for every write, but keeps none.
    if headers.first(name: "x-amz-version-id") ?? "null" != "null", !headers.contains(name: "CF-RAY") { self.keepsVersions = true }
  }

  /// A test cannot rule the race out, and versioning can be turned on at any time.
  var reasonNotToTrust: ObjectStoreError? {
    guard self.keepsVersions, self.isCeph || self.omitsQuotes else { return nil }
    return ObjectStoreError(
      .misconfigured,
      "Ceph's conditional writes are not atomic in a versioned bucket, so a former leader could overwrite the remote log; "
        + "use a bucket that has never been versioned")
  }

  func headers(for condition: WriteCondition) -> [String: String] {
    switch condition {
    case .always: [:]
    case .absent: self.isGoogle ? ["x-goog-if-generation-match": "0"] : ["if-none-match": "*"]
    case .version(let version):
      [self.isGoogle ? "x-goog-if-generation-match" : "if-match": version.tag.filter { $0 != "\"" || !self.omitsQuotes }]
    }
  }

  var differences: [String] {
    [
      self.isGoogle ? "conditions use Google's generations" : nil, self.omitsQuotes ? "If-Match is sent without quotes" : nil,
      self.deletesInBatches ? nil : "objects are deleted one by one",
    ].compactMap { $0 }
  }
}
