import CPosix
import Dispatch

/// Returns freed memory to the kernel. glibc would keep the peak of each of its arenas, of which there are eight for each processor, so
/// a node would grow whenever another thread has a busy moment.
public enum FreeMemory {
  private static let queue: DispatchQueue = DispatchQueue(label: "apus.trim")

  /// Works in the background until the process ends.
  public static func startReturning() {
    apus_limit_arena_slack(2 << 20)
    Self.trimLater()
  }

  private static func trimLater() {
    Self.queue.asyncAfter(deadline: .now() + .seconds(5)) {
      apus_trim_arenas()
      Self.trimLater()
    }
  }
}
