import Base
import Environment
import Synchronization

/// Frees a large value on the controller lane. Freeing 100,000 deleted partitions would block the control thread for 100 ms.
final class DeferredRelease: Sendable {
  private let value: Mutex<(any Sendable)?>

  private init(_ value: any Sendable) { self.value = Mutex(value) }

  /// Keeps `value` for a second, so that this is its last reference.
  static func free(_ value: any Sendable, in environment: any Environment) {
    let held = DeferredRelease(value)
    _ = environment.schedule(after: .seconds(1)) { environment.submit(to: .controller) { held.value.withLock { $0 = nil } } }
  }
}
