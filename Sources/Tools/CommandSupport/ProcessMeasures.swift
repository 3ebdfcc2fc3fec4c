import Observability

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#elseif canImport(Darwin)
  import Darwin
#endif

/// What the system knows of this process, under the names that Prometheus's own clients use.
package enum ProcessMeasures {
  /// - Parameter startedAt: milliseconds since 1970.
  package static func families(startedAt: Int64) -> [MetricFamily] {
    let usage: rusage = Self.usage
    func seconds(_ time: timeval) -> Double { Double(time.tv_sec) + Double(time.tv_usec) / 1e6 }
    var cpu = MetricFamily("process_cpu_seconds_total", .counter, "User and system CPU time, in seconds.")
    cpu.add(seconds(usage.ru_utime) + seconds(usage.ru_stime))
    var start = MetricFamily("process_start_time_seconds", .gauge, "Process start time, in seconds since the Unix epoch.")
    start.add(Double(startedAt) / 1e3)
    var families = [cpu, start]
    if let resident = Self.residentByteCount {
      families.append(MetricFamily("process_resident_memory_bytes", .gauge, "Resident memory size, in bytes.", resident))
    }
    if let count = Self.descriptorCount {
      families.append(MetricFamily("process_open_fds", .gauge, "Open file descriptors.", count))
    }
    families.append(MetricFamily("process_max_fds", .gauge, "Maximum number of open file descriptors.", Process.raiseDescriptorLimit()))
    return families
  }

  package static var diskByteCounts: (read: Int, written: Int) { (Self.usage.ru_inblock * 512, Self.usage.ru_oublock * 512) }

  /// Of the calling thread.
  package static var threadCPUTime: Duration {
    var time: timespec = timespec()
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
    return .seconds(time.tv_sec) + .nanoseconds(time.tv_nsec)
  }

  private static var usage: rusage {
    var usage = rusage()
    #if canImport(Glibc)
      getrusage(__rusage_who_t(RUSAGE_SELF.rawValue), &usage)
    #else
      getrusage(CInt(RUSAGE_SELF), &usage)
    #endif
    return usage
  }

  /// Nil where the system has no /proc.
  private static var residentByteCount: Int? {
    guard let file = fopen("/proc/self/statm", "r") else { return nil }
    defer { fclose(file) }
    var line = [CChar](repeating: 0, count: 256)
    guard fgets(&line, 256, file) != nil else { return nil }
    let fields = String(decoding: line.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self).split(separator: " ")
    return fields.count > 1 ? Int(fields[1]).map { $0 * Int(sysconf(CInt(_SC_PAGESIZE))) } : nil
  }

  private static var descriptorCount: Int? {
    // Since Linux 6.2 the directory's size is the count. Listing it takes a microsecond for each connection and open file.
    var status = stat()
    if stat("/proc/self/fd", &status) == 0, status.st_size > 0 { return Int(status.st_size) }
    guard let directory = opendir("/proc/self/fd") else { return nil }
    defer { closedir(directory) }
    // Itself, `.` and `..` are not counted.
    var count = -3
    while readdir(directory) != nil { count += 1 }
    return count
  }
}
