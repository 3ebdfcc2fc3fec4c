#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// Messages on a socket between a node and its schema worker, each after its length. The calls block.
struct WorkerChannel {
  let descriptor: CInt
  var deadline: ContinuousClock.Instant?

  /// False if the other side has ended, or at the deadline.
  func send(_ message: [UInt8]) -> Bool {
    var bytes: [UInt8] = withUnsafeBytes(of: message.count, Array.init) + message
    return self.transfer(&bytes, POLLOUT) { sendto(self.descriptor, $0, $1, CInt(MSG_NOSIGNAL | MSG_DONTWAIT), nil, 0) }
  }

  func receive(byteCountMax: Int) -> [UInt8]? {
    func take(_ count: Int) -> [UInt8]? {
      var bytes: [UInt8] = Array(repeating: 0, count: count)
      return self.transfer(&bytes, POLLIN) { recv(self.descriptor, $0, $1, CInt(MSG_DONTWAIT)) } ? bytes : nil
    }
    let count: Int? = take(MemoryLayout<Int>.size)?.withUnsafeBytes { $0.loadUnaligned(as: Int.self) }
    return count.flatMap { (0...byteCountMax).contains($0) ? take($0) : nil }
  }

  private func transfer(_ bytes: inout [UInt8], _ event: CInt, _ call: (UnsafeMutableRawPointer?, Int) -> Int) -> Bool {
    var done: Int = 0
    while done < bytes.count {
      let count: Int = bytes.withUnsafeMutableBytes { call($0.baseAddress?.advanced(by: done), $0.count - done) }
      done += max(0, count)
      if count > 0 { continue }
      guard count < 0, errno == EAGAIN || errno == EINTR, self.deadline.map({ .now < $0 }) ?? true else { return false }
      var wanted: pollfd = pollfd(fd: self.descriptor, events: Int16(event), revents: 0)
      _ = poll(&wanted, 1, self.deadline == nil ? -1 : 100)
    }
    return true
  }
}
