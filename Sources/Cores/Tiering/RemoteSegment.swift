import Model

/// Names one attempt to write a segment or a manifest page. No two attempts share an object, so none can overwrite another's.
public struct UploadID: Hashable, Sendable, CustomStringConvertible {
  public var nonce: UInt64
  /// Of the leader that made the attempt.
  public var epoch: LeaderEpoch

  public init(epoch: LeaderEpoch, nonce: UInt64) { (self.epoch, self.nonce) = (epoch, nonce) }

  /// Nil for a name that no upload has.
  public init?(objectName name: String) {
    let words: [Substring] = name.split(separator: "-", omittingEmptySubsequences: false)
    let isPart: Bool = words.count == 4 && name.hasSuffix(".log.zst") && Int64(words[0]) != nil && Int32(words[3].dropLast(8)) != nil
    guard isPart || words.count == 3 && words[0] == "page", let epoch = Int32(words[1]), let nonce = UInt64(words[2], radix: 16) else {
      return nil
    }
    self.init(epoch: LeaderEpoch(epoch), nonce: nonce)
  }

  public var description: String { "\(self.epoch)-\(String(self.nonce, radix: 16))" }
  public var pageName: String { "page-\(self)" }
}

/// A run of committed batches in the object store. Its bounds need not be those of a local segment, which differ between replicas.
///
/// It consists of `partCount` objects. The last one ends with the segment's index.
public struct RemoteSegment: Hashable, Sendable {
  public var id: UploadID
  public var partCount: Int32 = 0
  public var baseOffset: Offset
  /// Exclusive. After an unclean election, the objects can hold more.
  public var endOffset: Offset
  public var maxTimestamp: Timestamp = .none
  public var uploadTime: Timestamp = .none
  /// Of its batches, as retention counts them.
  public var byteCount: Int64 = 0
  public var storedByteCount: Int64 = 0
  /// In the last part.
  public var indexBytes: Range<Int32> = 0..<0
  /// 0 for the partition's own objects. Otherwise it was restored, and they are in `RemoteManifest.sources[source - 1]`.
  public var source: Int16 = 0

  public init(id: UploadID, offsets: Range<Offset>) {
    (self.id, self.baseOffset, self.endOffset) = (id, offsets.lowerBound, offsets.upperBound)
  }

  public var isRestored: Bool { self.source != 0 }
  /// From when `retention.ms` counts.
  public var retentionTime: Timestamp { self.maxTimestamp.rawValue < 0 ? self.uploadTime : self.maxTimestamp }

  /// The size of the rest is not known. One that is too high would delete what `retention.bytes` keeps.
  mutating func cut(at offset: Offset) {
    if offset < self.endOffset { self.byteCount = 0 }
    self.endOffset = offset
  }

  /// Nil unless it names a part.
  public static func baseOffset(objectName name: String) -> Offset? {
    UploadID(objectName: name) == nil ? nil : Int64(name.prefix { $0 != "-" }).map { Offset($0) }
  }

  public func name(ofPart part: Int32) -> String {
    func padded(_ text: String, to count: Int) -> String { String(repeating: "0", count: max(0, count - text.utf8.count)) + text }
    return "\(padded("\(self.baseOffset)", to: 20))-\(self.id)-\(padded("\(part)", to: 3)).log.zst"
  }
}
