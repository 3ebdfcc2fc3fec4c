import CPosix
import Environment
import Synchronization

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// An open file of the operating system. The descriptor is closed when the last reference goes, so that a transfer which
/// still reads from it (sendfile) is safe from the file's deletion and from the limit on open files.
public final class PosixFile: DiskFile {
  private let fd: CInt
  private let path: String
  /// Flushes, checkpoints and truncations share a descriptor.
  private let syncErrors = SyncErrorLatch()
  private static let opened = Atomic(0)

  /// How many of them the process has open now.
  public static var openCount: Int { Self.opened.load(ordering: .relaxed) }

  init(fd: CInt, path: String) {
    self.fd = fd
    self.path = path
    Self.opened.add(1, ordering: .relaxed)
  }

  deinit {
    // An error of close after writes says nothing that a sync would not have said; and the descriptor is gone either way.
    FileCloser.release(self.fd) { PosixFile.opened.subtract(1, ordering: .relaxed) }
  }

  public var descriptor: CInt? { self.fd }

  public func byteCount() throws(DiskError) -> Int64 {
    var status = stat()
    guard fstat(self.fd, &status) == 0 else { throw lastError("get the size of", self.path) }
    return Int64(status.st_size)
  }

  public func write(_ bytes: UnsafeRawBufferPointer, at position: Int64) throws(DiskError) {
    var (rest, position) = (bytes, position)
    while !rest.isEmpty {
      let written = uninterrupted { pwrite(self.fd, rest.baseAddress, rest.count, off_t(position)) }
      guard written > 0 else { throw self.writeError(written) }
      rest = UnsafeRawBufferPointer(rebasing: rest[written...])
      position += Int64(written)
    }
  }

  public func write(_ head: UnsafeRawBufferPointer, _ body: UnsafeRawBufferPointer, at position: Int64) throws(DiskError) {
    guard !head.isEmpty else { return try self.write(body, at: position) }
    guard !body.isEmpty else { return try self.write(head, at: position) }
    let written = withUnsafeTemporaryAllocation(of: iovec.self, capacity: 2) { vectors in
      vectors[0] = iovec(iov_base: UnsafeMutableRawPointer(mutating: head.baseAddress), iov_len: head.count)
      vectors[1] = iovec(iov_base: UnsafeMutableRawPointer(mutating: body.baseAddress), iov_len: body.count)
      return uninterrupted { pwritev(self.fd, vectors.baseAddress, 2, off_t(position)) }
    }
    guard written > 0 else { throw self.writeError(written) }
    // A short write is rare (a disk that fills up, a signal): the rest goes piece by piece.
    if written < head.count {
      try self.write(UnsafeRawBufferPointer(rebasing: head[written...]), at: position + Int64(written))
      try self.write(body, at: position + Int64(head.count))
    } else if written < head.count + body.count {
      try self.write(UnsafeRawBufferPointer(rebasing: body[(written - head.count)...]), at: position + Int64(written))
    }
  }

  private func writeError(_ result: Int) -> DiskError {
    // A write of more than nothing that writes nothing has no errno of its own.
    if result == 0 { return DiskError(.io, operation: "write to", path: self.path) }
    return lastError("write to", self.path)
  }

  public func read(into buffer: UnsafeMutableRawBufferPointer, at position: Int64) throws(DiskError) -> Int {
    var done = 0
    while done < buffer.count {
      let count = uninterrupted { pread(self.fd, buffer.baseAddress! + done, buffer.count - done, off_t(position) + off_t(done)) }
      if count < 0 { throw lastError("read", self.path) }
      if count == 0 { break }
      done += count
    }
    return done
  }

  public func truncate(to byteCount: Int64) throws(DiskError) {
    guard uninterrupted({ ftruncate(self.fd, off_t(byteCount)) }) == 0 else { throw lastError("truncate", self.path) }
  }

  public func syncFileSystem() throws(DiskError) {
    guard uninterrupted({ apus_sync_file_system(self.fd) }) == 0 else { throw lastError("sync the file system of", self.path) }
  }

  public func sync() throws(DiskError) {
    try self.syncErrors.run { () throws(DiskError) in
      guard uninterrupted({ apus_sync_data(self.fd) }) == 0 else { throw lastError("sync", self.path) }
    }
  }

  public func startWriteback(_ range: Range<Int64>) {
    guard !range.isEmpty, uninterrupted({ apus_start_writeback(self.fd, range.lowerBound, Int64(range.count)) }) != 0 else { return }
    // Other errors mean that the call is unsupported or forbidden. After these, pages may have been dropped.
    guard errno == EIO || errno == ENOSPC || errno == EDQUOT || errno == EROFS else { return }
    let error = lastError("sync", self.path)
    try? self.syncErrors.run { () throws(DiskError) in throw error }
  }

  public func setModificationTime(_ time: Int64) {
    let value = timespec(tv_sec: Int(time / 1000), tv_nsec: Int(time % 1000) * 1_000_000)
    _ = futimens(self.fd, [value, value])
  }
}
