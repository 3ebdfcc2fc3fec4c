import CPosix
import CommandSupport
import Environment
import FoundationEssentials
import PosixDisk

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// What a machine offers a broker: how it was measured, and what follows from that, apart.
enum MachineCheck {
  /// - Parameter data: nil skips the disk.
  static func all(data: String?) -> [Finding] {
    let (total, available) = Self.memory
    var findings = [
      Self.openFiles(max: Process.raiseDescriptorLimit()), Self.memory(available: available, total: total),
      Self.clock(errorMicroseconds: apus_clock_error()),
    ]
    if let directory = data.map(Self.existing) { findings += [Self.space(at: directory), Self.sync(in: directory)] }
    // They stand beside the findings about the brokers.
    for index in findings.indices { findings[index].text = "this machine: " + findings[index].text }
    return findings
  }

  /// The directory itself, or the nearest above it: a node that has not run yet has made none.
  static func existing(_ path: String) -> String {
    var url = URL(filePath: path)
    func name(_ url: URL) -> String { url.path(percentEncoded: false) }
    while name(url) != "/", !Descriptor.isDirectory(name(url)) { url = url.deletingLastPathComponent() }
    return name(url)
  }

  // MARK: Verdicts

  static func openFiles(max: Int) -> Finding {
    let text = "the limit is \(Readable.count(max)) per process"
    if max >= 100_000 { return .good("open files", text) }
    let fix = "set LimitNOFILE=524288 in the systemd unit, or raise the hard limit of nofile in /etc/security/limits.conf"
    let needs = "\(text); a broker needs one for each connection and a few for each partition"
    return max < 10_000 ? .bad("open files", needs, fix: fix) : .doubtful("open files", needs, fix: fix)
  }

  /// Nil: the system does not say.
  static func memory(available: Int64?, total: Int64?) -> Finding {
    guard let available, let total else { return .good("memory", "memory size is not reported on this system") }
    let text = "\(Readable.bytes(available)) of \(Readable.bytes(total)) available"
    if available >= 1 << 30 { return .good("memory", text) }
    return .doubtful(
      "memory", "\(text); lagging consumers will read from disk instead of the page cache",
      fix: "give the machine or container at least 2 GiB: most of it is used as page cache")
  }

  static func clock(errorMicroseconds error: Int64) -> Finding {
    switch error {
    case -2: return .good("clock", "clock accuracy is not reported on this system")
    case -1:
      return .doubtful(
        "clock", "not synchronized: record timestamps and retention may be inaccurate; leader election is not affected",
        fix: "run a time service, such as chrony or systemd-timesyncd")
    default: return .good("clock", "synchronized to within \(Readable.fixed(Double(error) / 1000, 1)) ms")
    }
  }

  static func space(at directory: String) -> Finding {
    let space: DiskSpace
    do { space = try PosixDisk().space(at: directory) } catch {
      return .bad("disk space", "\(directory) cannot be used: \(error)", fix: "choose another directory with --data")
    }
    return Self.space(at: directory, space)
  }

  static func space(at directory: String, _ space: DiskSpace) -> Finding {
    let text = "\(Readable.bytes(space.usableByteCount)) of \(Readable.bytes(space.totalByteCount)) available at \(directory)"
    if space.usableByteCount >= max(5 << 30, space.totalByteCount / 10) { return .good("disk space", text) }
    let fix = "free disk space, use another disk (log.dirs), or reduce retention (log.retention.bytes, log.retention.hours)"
    return space.usableByteCount < 1 << 30 ? .bad("disk space", text, fix: fix) : .doubtful("disk space", text, fix: fix)
  }

  static func sync(in directory: String) -> Finding {
    do throws(SystemFailure) {
      return Self.sync(try Self.syncTimes(in: directory), in: directory)
    } catch {
      return .bad(
        "disk sync", "cannot write to \(directory): \(error)",
        fix: "run doctor as the broker's user; if that fails too, give it write access (chown), or choose another directory with --data")
    }
  }

  /// - Parameter times: of small writes that were made durable, in milliseconds, ascending.
  static func sync(_ times: [Double], in directory: String) -> Finding {
    let (median, slowest) = (times[times.count / 2], times[times.count - 1])
    let text =
      "fsync latency: median \(Readable.fixed(median, 2)) ms, max \(Readable.fixed(slowest, 2)) ms over \(times.count) small writes"
    if median <= 10 { return .good("disk sync", text) }
    return .doubtful(
      "disk sync", "\(text); producers with acks=all wait for fsync",
      fix: "use a local SSD, or set flush.policy=os if replication without fsync is durable enough")
  }

  // MARK: Measuring

  /// At most two seconds.
  private static func syncTimes(in directory: String) throws(SystemFailure) -> [Double] {
    var template = Array("\(directory)/.apus-doctor-XXXXXX".utf8CString)
    let descriptor = mkstemp(&template)
    guard descriptor >= 0 else { throw SystemFailure(number: errno) }
    defer { Descriptor.close(descriptor) }
    // Without a name it goes away whatever happens.
    unlink(template)
    let (block, clock) = ([UInt8](repeating: 1, count: 4096), ContinuousClock())
    let began = clock.now
    var times: [Double] = []
    while times.count < 50, times.isEmpty || clock.now - began < .seconds(2) {
      let start = clock.now
      guard block.withUnsafeBytes({ write(descriptor, $0.baseAddress, $0.count) }) == block.count, apus_sync_data(descriptor) == 0 else {
        throw SystemFailure(number: errno)
      }
      times.append((clock.now - start) / .milliseconds(1))
    }
    return times.sorted()
  }

  /// Of the machine, or of the container if that has less.
  private static var memory: (total: Int64?, available: Int64?) {
    func text(_ path: String) -> String? {
      (try? Descriptor.readAll(path, byteCountMax: 1 << 16)).map { String(decoding: $0, as: UTF8.self) }
    }
    let lines = text("/proc/meminfo")?.split(separator: "\n") ?? []
    func field(_ name: String) -> Int64? {
      lines.first { $0.hasPrefix(name + ":") }?.split(separator: " ").dropFirst().first.flatMap { Int64($0) }.map { $0 * 1024 }
    }
    let (total, available) = (field("MemTotal"), field("MemAvailable"))
    guard let max = ControlGroup.own.memoryByteCount.map({ Int64($0) }), let all = total, max < all else { return (total, available) }
    return (max, min(available ?? max, max - Int64(ControlGroup.own.usedByteCount)))
  }
}
