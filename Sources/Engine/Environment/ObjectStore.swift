import NIOCore

/// A bucket and a prefix in it. Keys are relative to the prefix, and separated by `/`.
///
/// Each call is one attempt with a time limit, and does not block. Its completion runs exactly once, on any thread but the control thread,
/// and never from within the call. Reads and listings see every write that has completed. A write or deletion that failed with
/// `.unavailable` may have happened, or may still happen.
public protocol ObjectStore: Sendable {
  typealias Completion<Value> = @Sendable (Result<Value, ObjectStoreError>) -> Void

  /// The normalized URL, without a trailing slash. It holds no secret.
  var url: String { get }

  /// Reads the object, or the part of it that is in `range`. Fails with `.corrupt` if that is over `StoredObject.byteCountMax`, or if the
  /// object ends before the range begins.
  func get(_ key: String, range: Range<Int>?, _ completion: @escaping Completion<StoredObject>)

  /// Writes the object atomically. Success means that it is durable and that the store has verified its checksum.
  func put(_ key: String, _ bytes: ByteBuffer, if condition: WriteCondition, _ completion: @escaping Completion<ObjectVersion>)

  /// One page of the keys below `directory`, which is empty or ends with `/`. They have no particular order.
  func list(_ directory: String, token: String?, _ completion: @escaping Completion<ObjectPage>)

  /// Deletes at most `ObjectPage.keyCountMax` objects. A missing one is no error.
  func delete(_ keys: [String], _ completion: @escaping Completion<Void>)
}

/// Identifies the content of an object: its ETag.
public struct ObjectVersion: Hashable, Sendable {
  public let tag: String

  public init(_ tag: String) { self.tag = tag }
}

/// What a write expects to replace. Otherwise it fails with `.conflict`.
public enum WriteCondition: Hashable, Sendable {
  case always
  case absent
  case version(ObjectVersion)

  /// Replaces what was read; nil if there was no object.
  public init(replacing version: ObjectVersion?) { self = version.map { .version($0) } ?? .absent }
}

/// The result of a read.
public struct StoredObject: Sendable {
  public static var byteCountMax: Int { 256 << 20 }

  public let bytes: ByteBuffer
  /// Meaningful only after a read of the whole object.
  public let version: ObjectVersion

  public init(_ bytes: ByteBuffer, version: ObjectVersion) { (self.bytes, self.version) = (bytes, version) }
}

/// Part of a listing. It can be short or empty although more follows.
public struct ObjectPage: Sendable {
  public static var keyCountMax: Int { 1_000 }

  public let keys: [String]
  /// Nil on the last page.
  public let nextToken: String?

  public init(keys: [String], nextToken: String?) { (self.keys, self.nextToken) = (keys, nextToken) }
}

/// Why a request to an object store failed.
public struct ObjectStoreError: Error, Hashable, Sendable, CustomStringConvertible {
  public enum Kind: String, CaseIterable, Hashable, Sendable {
    /// The bucket exists and has no such key.
    case notFound = "not_found"
    /// The condition of a write does not hold.
    case conflict
    case throttled
    /// Credentials are missing, wrong or expired, or lack a permission.
    case denied
    /// No connection, no response in time, or an error of the server.
    case unavailable
    /// The URL, bucket, region or directory is wrong.
    case misconfigured
    /// The object is not what was written.
    case corrupt
  }

  public let kind: Kind
  /// The cause in one line, for the operator. It holds no secret.
  public let description: String

  public init(_ kind: Kind, _ description: String) { (self.kind, self.description) = (kind, description) }
}
