#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

extension PosixDisk {
  /// The resolved path and the inode. The device number is left out, because it can change with a reboot. Nil if `path` cannot be reached.
  public func identity(of path: String) -> String? {
    var status: stat = stat()
    guard stat(path, &status) == 0, let resolved = realpath(path, nil) else { return nil }
    defer { free(resolved) }
    return "\(String(cString: resolved)) \(status.st_ino)"
  }
}
