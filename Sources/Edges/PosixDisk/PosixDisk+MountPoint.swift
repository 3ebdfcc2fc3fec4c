#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

extension PosixDisk {
  public func mountPoint(of path: String) -> String? {
    var existing = path
    var resolved = realpath(existing, nil)
    while resolved == nil, errno == ENOENT, existing != "/", existing != "." {
      existing = Self.parent(of: existing)
      resolved = realpath(existing, nil)
    }
    guard let resolved else { return nil }
    defer { free(resolved) }
    var point = String(cString: resolved)
    guard let device = Self.deviceNumber(of: point) else { return nil }
    while point != "/", Self.deviceNumber(of: Self.parent(of: point)) == device { point = Self.parent(of: point) }
    return point
  }

  private static func parent(of path: String) -> String {
    guard let slash = path.lastIndex(of: "/") else { return "." }
    return slash == path.startIndex ? "/" : String(path[..<slash])
  }

  private static func deviceNumber(of path: String) -> dev_t? {
    var status = stat()
    return stat(path, &status) == 0 ? status.st_dev : nil
  }
}
