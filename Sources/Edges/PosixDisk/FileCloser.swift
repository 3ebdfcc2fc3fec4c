import Dispatch

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// Closes descriptors without blocking the caller.
///
/// The last close of a deleted file frees its pages and blocks, which can take seconds. The last reference may be a fetch response on an
/// event loop, so such a file is closed on another thread. The limit on open files bounds that thread's queue.
enum FileCloser {
  private static let queue = DispatchQueue(label: "apus.close")
  private static let inlineByteCountMax: off_t = 1 << 20

  static func release(_ descriptor: CInt, then closed: @escaping @Sendable () -> Void) {
    @Sendable func finish() {
      _ = close(descriptor)
      closed()
    }
    var status = stat()
    guard fstat(descriptor, &status) == 0, status.st_nlink == 0, status.st_size > Self.inlineByteCountMax else { return finish() }
    Self.queue.async { finish() }
  }
}
