import ConfigCore
import Crypto
import Dispatch
import Environment
import FoundationEssentials
import HTTPRequests
import NIOCore
import NIOHTTP1
import Synchronization

/// A prefix in a bucket of S3, or of a server with the same API.
final class S3Store: ObjectStore {
  let url: String
  let bucket: S3Bucket
  /// Empty, or ends with a slash.
  private let prefix: String

  init(_ url: StoreURL, in bucket: S3Bucket) {
    (self.url, self.bucket, self.prefix) = (url.description, bucket, url.path.isEmpty ? "" : url.path + "/")
  }

  func get(_ key: String, range: Range<Int>?, _ completion: @escaping Completion<StoredObject>) {
    if let error = ObjectStoreError(invalidKeyAmong: [key]) { return error.deliver(to: completion) }
    var request: S3Request = S3Request(.GET, key: self.prefix + key)
    request.headers["range"] = range.map { "bytes=\($0.lowerBound)-\(max($0.lowerBound, $0.upperBound - 1))" }
    self.send(request, completion) { response throws(ObjectStoreError) in try Self.object(in: response, range: range) }
  }

  static func object(in response: AWSResponse, range: Range<Int>?) throws(ObjectStoreError) -> StoredObject {
    let body: ByteBuffer = response.http.body
    if response.http.status == 206, let range {
      // "bytes first-last/size"
      let numbers: [Int] = (response.http.headers.first(name: "Content-Range") ?? "").split { !$0.isNumber }.compactMap { Int($0) }
      let count: Int = min(range.upperBound, numbers.count == 3 ? numbers[2] : .max) - range.lowerBound
      guard numbers.first == range.lowerBound, let bytes = body.getSlice(at: 0, length: count) else {
        throw ObjectStoreError(.unavailable, "\(response.origin) responds with another range than the requested one")
      }
      return StoredObject(bytes, version: response.version ?? ObjectVersion(""))
    }
    guard response.http.status == 200, let version = response.version else { throw response.error() }
    guard let range else { return StoredObject(body, version: version) }
    // The server has ignored the range. A slice would keep the whole object in memory.
    guard range.lowerBound < body.readableBytes else { throw ObjectStoreError(.corrupt, "the object is shorter than expected") }
    return StoredObject(ByteBuffer(bytes: body.readableBytesView[range.clamped(to: 0..<body.readableBytes)]), version: version)
  }

  func put(_ key: String, _ bytes: ByteBuffer, if condition: WriteCondition, _ completion: @escaping Completion<ObjectVersion>) {
    if let error = ObjectStoreError(invalidKeyAmong: [key]) { return error.deliver(to: completion) }
    // Hashing would hold up all other requests.
    if bytes.readableBytes > 64 << 10, ObjectStoreFactory.loop.inEventLoop {
      return DispatchQueue.global().async { self.put(key, bytes, if: condition, completion) }
    }
    let dialect: S3Dialect = self.bucket.dialect.withLock { $0 }
    var request: S3Request = S3Request(.PUT, key: self.prefix + key, headers: dialect.headers(for: condition), body: bytes)
    if !dialect.verifiesPayloadHash { request.headers["content-md5"] = Self.md5(bytes) }
    guard case .version = condition, !dialect.isAWS, !dialect.isGoogle else { return self.write(request, completion) }
    // Some versions of MinIO ignore If-Match for a missing object, so a former leader could bring a deleted one back.
    self.get(key, range: 0..<1) { [request] result in
      guard case .failure(let error) = result, error.kind != .corrupt else { return self.write(request, completion) }
      completion(.failure(Self.writeError(error)))
    }
  }

  private func write(_ request: S3Request, _ completion: @escaping Completion<ObjectVersion>) {
    self.send(request, completion) { response throws(ObjectStoreError) in
      if response.http.status == 200, response.xml["Error"] == nil, let version = response.version { return version }
      throw Self.writeError(response.error())
    }
  }

  private static func writeError(_ error: ObjectStoreError) -> ObjectStoreError {
    error.kind == .notFound ? ObjectStoreError(.conflict, "the object to replace has been deleted") : error
  }

  func list(_ directory: String, token: String?, _ completion: @escaping Completion<ObjectPage>) {
    let prefix: String = self.prefix + directory
    let continuation: String = token.map { "continuation-token=\(S3Request.encoded($0))&" } ?? ""
    let request = S3Request(
      .GET, query: "\(continuation)list-type=2&max-keys=\(ObjectPage.keyCountMax)&prefix=\(S3Request.encoded(prefix))")
    self.send(request, completion) { response throws(ObjectStoreError) in
      let result: XMLText = try response.result("ListBucketResult")
      let next: String? = result["IsTruncated"] == "true" ? result["NextContinuationToken"] ?? "" : nil
      if let next, next.isEmpty || next == token {
        throw ObjectStoreError(.misconfigured, "\(response.origin) does not continue a listing: it must support ListObjectsV2")
      }
      var keys: [String] = []
      for element in result.all("Key") {
        let name: String = element.text
        let key: String = String(decoding: name.utf8.dropFirst(self.prefix.utf8.count), as: UTF8.self)
        // This leaves out the empty objects with which consoles mark folders.
        if name.utf8.starts(with: prefix.utf8), ObjectStoreError(invalidKeyAmong: [key]) == nil { keys.append(key) }
      }
      return ObjectPage(keys: keys, nextToken: next)
    }
  }

  func delete(_ keys: [String], _ completion: @escaping Completion<Void>) {
    if let error = ObjectStoreError(invalidKeyAmong: keys) { return error.deliver(to: completion) }
    if keys.isEmpty { return ObjectStoreFactory.loop.execute { completion(.success(())) } }
    guard self.bucket.dialect.withLock({ $0.deletesInBatches }) else { return self.deleteEach(keys[...], completion) }
    let objects: String = keys.map { "<Object><Key>\(XMLText.escaped(self.prefix + $0))</Key></Object>" }.joined()
    let body = ByteBuffer(string: "<Delete xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">\(objects)<Quiet>true</Quiet></Delete>")
    let checksum: String = Self.md5(body)
    let request = S3Request(.POST, query: "delete=", headers: ["content-md5": checksum, "content-type": "application/xml"], body: body)
    self.bucket.send(request) { result in
      do throws(ObjectStoreError) {
        let response: AWSResponse = try result.get()
        if response.http.status == 501 || response.xml["Code"] == "NotImplemented" {
          self.bucket.dialect.withLock { $0.deletesInBatches = false }
          return self.deleteEach(keys[...], completion)
        }
        for error in try response.result("DeleteResult").all("Error") where error["Code"] != "NoSuchKey" { throw response.error(error) }
        completion(.success(()))
      } catch { completion(.failure(error)) }
    }
  }

  private func deleteEach(_ keys: ArraySlice<String>, _ completion: @escaping Completion<Void>) {
    guard let key = keys.first else { return completion(.success(())) }
    self.bucket.send(S3Request(.DELETE, key: self.prefix + key)) { result in
      do throws(ObjectStoreError) {
        let response: AWSResponse = try result.get()
        if response.http.status != 204, response.error().kind != .notFound { throw response.error() }
        self.deleteEach(keys.dropFirst(), completion)
      } catch { completion(.failure(error)) }
    }
  }

  private static func md5(_ bytes: ByteBuffer) -> String {
    Data(Array(bytes.withUnsafeReadableBytes { Insecure.MD5.hash(data: $0) })).base64EncodedString()
  }

  private func send<Value>(
    _ request: S3Request, _ completion: @escaping Completion<Value>,
    decode: @escaping @Sendable (AWSResponse) throws(ObjectStoreError) -> Value
  ) {
    self.bucket.send(request) { result in completion(Result { () throws(ObjectStoreError) in try decode(result.get()) }) }
  }
}
