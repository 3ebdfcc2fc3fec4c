import Environment
import LogCore

extension PartitionLog {
  /// Carries a rewrite through, for an owner who has nothing else to do with the log. Blocks. Returns what it came to, `.working` and
  /// `.replace` excepted.
  ///
  /// - Parameters:
  ///   - stepByteCount: how much is read between two calls of `progress`.
  ///   - progress: hears after each step how many bytes of how many were read.
  public mutating func complete(
    _ rewrite: LogRewrite, stepByteCount: Int64 = 4 << 20, progress: (_ done: Int64, _ total: Int64) -> Void = { _, _ in }
  ) throws(StorageError) -> LogRewrite.Outcome {
    while true {
      let outcome = try rewrite.step(byteCount: stepByteCount)
      switch outcome {
      case .working: progress(rewrite.progress.done, rewrite.progress.total)
      case .replace(let replacement):
        guard self.beginReplacement(replacement), try replacement.commit(), let removal = try self.completeReplacement(replacement) else {
          try onDisk { () throws(DiskError) in
            try replacement.abandon()
            try rewrite.abandon()
          }
          return .abandoned
        }
        try onDisk { () throws(DiskError) in
          try replacement.settle()
          try removal.remove()
        }
        self.endReplacement()
      case .sealed(let report):
        self.endSealing(report)
        return outcome
      case .compacted(let report):
        self.endCompaction(report)
        return outcome
      case .abandoned:
        try onDisk { () throws(DiskError) in try rewrite.abandon() }
        return outcome
      }
    }
  }
}
