/// How many files of logs and indexes a log directory keeps open.
public struct OpenFileLimit: Sendable {
  private let countMax: Int
  private let hasRoom: @Sendable () -> Bool

  /// - Parameter hasRoom: whether the process has descriptors to spare just now. While it has none, a file that is opened takes the place
  ///   of another. Called on any thread, under a lock of the directory's.
  public init(_ countMax: Int = 4096, hasRoom: @escaping @Sendable () -> Bool = { true }) {
    (self.countMax, self.hasRoom) = (countMax, hasRoom)
  }

  /// A few are always allowed: one log needs several at a time.
  func allowsMore(than count: Int) -> Bool { count < 8 || (count < self.countMax && self.hasRoom()) }
}
