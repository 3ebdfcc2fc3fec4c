import Environment
import LogCore
import Model
import NIOCore
import Records

extension Segment {
  /// Replaces this sealed segment's file by its first `byteCount` bytes as they were before it was sealed, so that it can be appended to.
  /// Blocks.
  func unsealed(
    upTo byteCount: Int64, _ expected: ExpectedHeaders, in directory: String, of store: LogDirectory
  ) throws(StorageError) -> Segment {
    var new = Segment(baseOffset: self.baseOffset, directory: directory, files: store.files, isNew: false, now: self.createdAt)
    let temporary = new.log.path + LogFileName.temporarySuffix
    var reader = BatchReader(self, expected)
    let file = try onDisk { () throws(DiskError) in
      let file = try store.disk.open(temporary, .create)
      try file.truncate(to: 0)
      return file
    }
    while reader.position < byteCount, let batch = try reader.next() {
      let position = reader.position - Int64(batch.header.totalByteCount)
      var failure: DiskError?
      batch.bytes.withUnsafeReadableBytes { bytes in
        do throws(DiskError) { try file.write(bytes, at: position) } catch { failure = error }
      }
      if let failure { throw .disk(failure) }
    }
    try onDisk { () throws(DiskError) in
      file.setModificationTime(self.lastTouched.rawValue)
      try file.sync()
      try store.disk.rename(temporary, to: new.log.path)
      // While both are there the sealed one counts, as if nothing had been cut yet.
      try store.disk.syncDirectory(directory)
      self.log.release()
      try store.disk.removeFile(self.log.path)
    }
    new.adopt(self, lastTouched: self.lastTouched)
    return new
  }
}
