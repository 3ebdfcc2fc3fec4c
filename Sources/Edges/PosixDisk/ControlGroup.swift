#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// The limits of the cgroups that a process is in, and of their parents. Reads versions 1 and 2.
public struct ControlGroup: Sendable {
  /// As they were at the first use.
  public static let own: ControlGroup = ControlGroup(read: ControlGroup.text)

  /// The CPU quota, rounded up. Nil without one.
  public private(set) var processorCount: Int?
  public private(set) var memoryByteCount: Int?
  /// What the group with that limit uses, apart from the page cache.
  public private(set) var usedByteCount: Int = 0

  init(read: (String) -> String?) {
    func words(_ path: String) -> [Substring] { read(path)?.split { $0.isWhitespace } ?? [] }
    for directory in Self.directories(of: "cpu", read) {
      let quota: [Int] = ["cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us"].flatMap { words("\(directory)/\($0)") }.compactMap { Int($0) }
      guard quota.count == 2, quota[0] > 0, quota[1] > 0 else { continue }
      self.processorCount = min(self.processorCount ?? .max, (quota[0] - 1) / quota[1] + 1)
    }
    for directory in Self.directories(of: "memory", read) {
      let limits: [Substring] = ["memory.max", "memory.high", "memory.limit_in_bytes"].flatMap { words("\(directory)/\($0)") }
      // Version 1 writes "no limit" as a huge number.
      guard let limit = limits.compactMap({ Int($0) }).min(), limit < self.memoryByteCount ?? 1 << 60 else { continue }
      let used: Substring? = words(directory + "/memory.stat").drop { $0 != "anon" && $0 != "total_rss" }.dropFirst().first
      (self.memoryByteCount, self.usedByteCount) = (limit, used.flatMap { Int($0) } ?? 0)
    }
  }

  /// From the highest group that is mounted down to the process's own. See cgroups(7) and proc_pid_mountinfo(5).
  private static func directories(of controller: Substring, _ read: (String) -> String?) -> [String] {
    let groups: [[Substring]] = (read("/proc/self/cgroup") ?? "").split(separator: "\n")
      .map { $0.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false) }.filter { $0.count == 3 }
    guard let group = groups.first(where: { $0[1].split(separator: ",").contains(controller) }) ?? groups.first(where: { $0[1].isEmpty })
    else { return [] }
    let path: [Substring] = group[2].split(separator: "/")
    return (read("/proc/self/mountinfo") ?? "").split(separator: "\n").flatMap { line -> [String] in
      let fields: [Substring] = line.split(separator: " ")
      guard fields.count >= 10, fields[fields.count - 3] == (group[1].isEmpty ? "cgroup2" : "cgroup"),
        group[1].isEmpty || fields[fields.count - 1].split(separator: ",").contains(controller)
      else { return [] }
      // A container has its own group mounted as the root.
      let root: [Substring] = fields[3].split(separator: "/")
      let below: ArraySlice<Substring> = path.starts(with: root) && !path.contains("..") ? path.dropFirst(root.count) : []
      return (0...below.count).map { ([fields[4]] + below.prefix($0)).joined(separator: "/") }
    }
  }

  /// These files have no size, so it reads to the end.
  private static func text(at path: String) -> String? {
    guard let file = fopen(path, "re") else { return nil }
    defer { fclose(file) }
    var (bytes, block): ([UInt8], [UInt8]) = ([], [UInt8](repeating: 0, count: 4_096))
    while case let count = Int(fread(&block, 1, 4_096, file)), count > 0 { bytes += block[..<count] }
    return String(decoding: bytes, as: UTF8.self)
  }
}
