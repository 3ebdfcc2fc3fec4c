import FoundationEssentials
import Schemas

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// A child process of this executable that runs a `SchemaService`. It gets none of the node's files, sockets or variables.
package struct WorkerProcess {
  package static let commandName: String = "schema-worker"

  private let id: pid_t
  let channel: WorkerChannel

  init(_ limits: SchemaWorker.Limits) throws(SchemaError) {
    func failure(_ code: CInt) -> SchemaError {
      SchemaError("the schema worker cannot start: \(String(cString: strerror(code)))", isFault: true)
    }
    var (ends, id): ([CInt], pid_t) = ([0, 0], 0)
    #if canImport(Glibc)
      let kind: CInt = CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue)
    #else
      let kind: CInt = SOCK_STREAM
    #endif
    guard socketpair(AF_UNIX, kind, 0, &ends) == 0 else { throw failure(errno) }
    let code: CInt = Self.spawn(&id, input: ends[1], arguments: ["\(limits.byteCount)", "\(limits.time.components.seconds + 5)"])
    close(ends[1])
    guard code == 0 else {
      close(ends[0])
      throw failure(code)
    }
    (self.id, self.channel) = (id, WorkerChannel(descriptor: ends[0]))
  }

  private static func spawn(_ id: inout pid_t, input: CInt, arguments: [String]) -> CInt {
    #if os(Linux)
      // The link still leads to the running version after an upgrade has replaced the file.
      let path: String = "/proc/self/exe"
      var files: posix_spawn_file_actions_t = posix_spawn_file_actions_t()
    #else
      let path: String = CommandLine.arguments[0]
      var files: posix_spawn_file_actions_t?
    #endif
    posix_spawn_file_actions_init(&files)
    defer { posix_spawn_file_actions_destroy(&files) }
    posix_spawn_file_actions_adddup2(&files, input, 0)
    for output: CInt in [1, 2] { posix_spawn_file_actions_addopen(&files, output, "/dev/null", O_WRONLY, 0) }
    // Inherited sockets and locks would outlive a killed broker. Swift does not import this function of glibc.
    if let symbol = dlsym(nil, "posix_spawn_file_actions_addclosefrom_np") {
      let closeFrom: @convention(c) (UnsafeMutableRawPointer, CInt) -> CInt = unsafeBitCast(
        symbol, to: (@convention(c) (UnsafeMutableRawPointer, CInt) -> CInt).self)
      withUnsafeMutablePointer(to: &files) { _ = closeFrom($0, 3) }
    }
    let libraries: [String] = ProcessInfo.processInfo.environment["LD_LIBRARY_PATH"].map { ["LD_LIBRARY_PATH=\($0)"] } ?? []
    let lists: [[String]] = [["apus-worker", Self.commandName] + arguments, ["SWIFT_BACKTRACE=enable=no"] + libraries]
    let texts: [[UnsafeMutablePointer<CChar>?]] = lists.map { list in list.map { (text: String) in strdup(text) } + [nil] }
    defer { for text in texts.joined() { free(text) } }
    return posix_spawnp(&id, path, &files, nil, texts[0], texts[1])
  }

  /// Returns how it ended.
  @discardableResult
  func end() -> String {
    var status: CInt = 0
    kill(self.id, SIGKILL)
    close(self.channel.descriptor)
    while waitpid(self.id, &status, 0) < 0, errno == EINTR {}
    return status & 0x7F == 0 ? "exit code \(status >> 8)" : "signal \(status & 0x7F)"
  }

  // MARK: - In the child

  /// Serves until the node closes the socket. The arguments are the limits in bytes and seconds.
  package static func serve(_ arguments: [String]) -> Never {
    guard arguments.count == 2, let byteCount = rlim_t(arguments[0]), let seconds = UInt32(arguments[1]) else { exit(64) }
    Self.restrict(to: byteCount)
    let channel: WorkerChannel = WorkerChannel(descriptor: 0)
    var service: SchemaService = SchemaService()
    while let request = channel.receive(byteCountMax: .max) {
      // In case the node ends first.
      alarm(seconds)
      #if APUS_MUTANTS
        Self.failIfAsked(by: request)
      #endif
      guard channel.send(service.respond(to: request)) else { break }
      alarm(0)
    }
    exit(0)
  }

  private static func restrict(to byteCount: rlim_t) {
    for (resource, value) in [(RLIMIT_DATA, byteCount), (RLIMIT_CORE, 0)] {
      var limit: rlimit = rlimit(rlim_cur: value, rlim_max: value)
      #if canImport(Glibc)
        setrlimit(__rlimit_resource_t(resource.rawValue), &limit)
      #else
        setrlimit(resource, &limit)
      #endif
    }
    _ = nice(10)
    // If memory runs out, the kernel picks this process.
    for (file, text) in [("oom_score_adj", "1000"), ("comm", "apus-worker")] {
      let descriptor: CInt = open("/proc/self/\(file)", O_WRONLY)
      _ = write(descriptor, text, text.utf8.count)
      close(descriptor)
    }
    var none: sigset_t = sigset_t()
    sigemptyset(&none)
    sigprocmask(SIG_SETMASK, &none, nil)
  }

  #if APUS_MUTANTS
    /// Deliberate faults, for a schema or a record that names one. A release build has none.
    private static func failIfAsked(by request: [UInt8]) {
      let marker: [UInt8] = Array("deliberate_".utf8)
      guard let start = request.indices.first(where: { request[$0] == marker[0] && request[$0...].starts(with: marker) }) else { return }
      let fault: String = String(decoding: request[(start + marker.count)...].prefix(4), as: UTF8.self)
      if fault == "trap" { fatalError("deliberate") }
      while fault == "loop" { _ = getppid() }
      var held: [[UInt8]] = []
      while fault == "leak" { held.append(Array(repeating: 1, count: 1 << 20)) }
    }
  #endif
}
