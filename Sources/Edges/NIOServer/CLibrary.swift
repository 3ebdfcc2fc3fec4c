#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#elseif canImport(Darwin)
  import Darwin
#endif

/// The few calls of the C library that the server needs.
public enum CLibrary {
  /// From now on the calling thread runs when no other wants to. Does nothing where a priority is a whole process's.
  static func yieldToOthers() {
    #if canImport(Glibc)
      _ = setpriority(__priority_which_t(PRIO_PROCESS.rawValue), 0, 19)
    #elseif canImport(Musl)
      _ = setpriority(Int32(PRIO_PROCESS), 0, 19)
    #endif
  }

  /// Sleeps, on a thread that may.
  static func pause(milliseconds: Int32) { _ = poll(nil, 0, milliseconds) }
}
