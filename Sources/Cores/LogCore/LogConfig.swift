/// What a partition log is told about itself: the topic's configuration, with Kafka's names in the comments.
public struct LogConfig: Hashable, Sendable {
  /// `segment.bytes`: a segment is rolled before it would grow beyond this.
  public var segmentBytes: Int
  /// `segment.ms`: a segment is rolled when its first record is this much older than the record to append.
  public var segmentAge: Duration
  /// Taken off `segmentAge`, so that the segments of many partitions do not roll at one time. Drawn by the owner from
  /// `0 ..< min(segment.jitter.ms, segment.ms)` whenever a log is opened.
  public var segmentJitter: Duration
  /// `segment.index.bytes`: a segment is rolled when one of its indexes would grow beyond this.
  public var segmentIndexBytes: Int
  /// `index.interval.bytes`: how many bytes of log lie between two entries of the offset index.
  public var indexIntervalBytes: Int
  /// `retention.bytes`; nil is Kafka's -1, no limit.
  public var retentionBytes: Int64?
  /// `retention.ms`; nil is Kafka's -1, no limit.
  public var retentionAge: Duration?
  /// `retention.from.arrival`.
  public var retainsFromArrival: Bool = false
  /// `message.timestamp.after.max.ms`.
  public var timestampAfterMaxMs: Int64 = 3_600_000
  /// Of a compacted log (`cleanup.policy` has `compact`); nil: every record stays until it is deleted.
  public var compaction: CompactionConfig?
  /// How closed segments are compressed; nil: they are not (`segment.compression`).
  public var sealing: SealingConfig?
  /// Nil: the log is not tiered. Otherwise the retention limits above count its remote records too.
  public var tiering: LogTiering?
  /// Of a compacted log that is copied to the object store. All its records stay local too.
  public var backup: LogTiering?
  /// `remote.restore.partitions`.
  public var restoredPartitionCount: Int32 = .max
  /// Tiering is off, with `remote.log.delete.on.disable=true`.
  public var deletesRemoteLog: Bool = false
  /// `file.delete.delay.ms`: how long a deleted segment's files stay, renamed, for those who still read them.
  public var fileDeleteDelay: Duration
  /// `producer.id.expiration.ms`.
  public var producerIDExpiration: Duration
  /// Whether files with bytes that were not synced are held open against the limit on open files. Where answers wait for
  /// the sync (`flush.policy=fsync`) this is needed, because an error of the device is reported to open descriptors only.
  public var holdsUnsyncedFiles: Bool

  public init(
    segmentBytes: Int = 1 << 30, segmentAge: Duration = .seconds(7 * 86_400), segmentJitter: Duration = .zero,
    segmentIndexBytes: Int = 10 << 20, indexIntervalBytes: Int = 4096, retentionBytes: Int64? = nil,
    retentionAge: Duration? = .seconds(7 * 86_400), compaction: CompactionConfig? = nil, sealing: SealingConfig? = nil,
    fileDeleteDelay: Duration = .seconds(60), producerIDExpiration: Duration = .seconds(86_400),
    holdsUnsyncedFiles: Bool = true
  ) {
    self.segmentBytes = segmentBytes
    self.segmentAge = segmentAge
    self.segmentJitter = segmentJitter
    self.segmentIndexBytes = segmentIndexBytes
    self.indexIntervalBytes = indexIntervalBytes
    self.retentionBytes = retentionBytes
    self.retentionAge = retentionAge
    self.compaction = compaction
    self.sealing = sealing
    self.fileDeleteDelay = fileDeleteDelay
    self.producerIDExpiration = producerIDExpiration
    self.holdsUnsyncedFiles = holdsUnsyncedFiles
  }
}

/// How segments are sealed: compressed as they lie on the disk, in frames that can be read each for itself.
public struct SealingConfig: Hashable, Sendable {
  /// `segment.zstd.level`.
  public var level: Int
  /// `segment.zstd.frame.bytes`: how much a frame holds, before compression. A reader of one record decompresses so much.
  public var frameByteCount: Int
  /// `segment.zstd.recompress`: batches that producers have compressed are decompressed first.
  public var recompresses: Bool
  /// `segment.zstd.lag.ms`: how long a segment stays as it is once it is closed, for those who read along with the producers.
  public var lag: Duration
  /// A smaller segment is left as it is.
  public var segmentByteCountMin: Int64

  public init(
    level: Int = 1, frameByteCount: Int = 128 << 10, recompresses: Bool = false, lag: Duration = .seconds(60),
    segmentByteCountMin: Int64 = 16 << 10
  ) {
    (self.level, self.frameByteCount, self.recompresses, self.lag) = (level, frameByteCount, recompresses, lag)
    self.segmentByteCountMin = segmentByteCountMin
  }
}
