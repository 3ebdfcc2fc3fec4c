import Environment
import LogCore
import Model
import Synchronization

/// Bounds the open files of a log directory: the least useful of them is closed when one more is opened.
///
/// Files open on demand and close behind the back of those who do not use them just then: whoever got a file from
/// `FileSlot.open` keeps it open for as long as he holds it. "Least useful" is by the clock rule (a second chance for what
/// was used since the hand last passed), so that a use costs no more than a flag.
public final class OpenFileCache: Sendable {
  private struct Ring {
    var slots: [FileSlot] = []
    var hand = 0
    /// The index of each slot, so that closing thousands of logs does not search the ring for each file.
    var places: [ObjectIdentifier: Int] = [:]

    mutating func append(_ slot: FileSlot) {
      self.places[ObjectIdentifier(slot)] = self.slots.count
      self.slots.append(slot)
    }

    /// The last slot takes the place.
    mutating func remove(at index: Int) -> FileSlot {
      self.slots.swapAt(index, self.slots.count - 1)
      self.places[ObjectIdentifier(self.slots[index])] = index
      let slot = self.slots.removeLast()
      self.places[ObjectIdentifier(slot)] = nil
      return slot
    }
  }
  let disk: any DiskPort
  let limit: OpenFileLimit
  private let ring = Mutex(Ring())
  /// What was decompressed of the sealed ones.
  public let frames: FrameCache

  public init(disk: any DiskPort, limit: OpenFileLimit, frames: FrameCache) {
    (self.disk, self.limit, self.frames) = (disk, limit, frames)
  }

  public var openCount: Int { self.ring.withLock { $0.slots.count } }

  /// Takes a slot that has just been opened into the ring, and closes another if that is one too many.
  fileprivate func admit(_ slot: FileSlot) {
    self.ring.withLock { ring in
      // It was released and opened again, and the `forget` is still to come.
      if ring.places[ObjectIdentifier(slot)] != nil { return }
      if self.limit.allowsMore(than: ring.slots.count) { return ring.append(slot) }
      // Two rounds at most: the first takes every flag away.
      for _ in 0...(2 * ring.slots.count) {
        ring.hand = ring.hand + 1 < ring.slots.count ? ring.hand + 1 : 0
        if ring.slots[ring.hand].closeUnlessUsed() { break }
      }
      ring.slots[ring.hand].close()
      ring.places[ObjectIdentifier(ring.slots[ring.hand])] = nil
      ring.places[ObjectIdentifier(slot)] = ring.hand
      ring.slots[ring.hand] = slot
    }
  }

  /// Closes some files, where there is no descriptor left for another.
  fileprivate func makeRoom() {
    self.ring.withLock { ring in
      for _ in 0..<min(ring.slots.count, 8) { ring.remove(at: ring.slots.count - 1).close() }
      ring.hand = 0
    }
  }

  fileprivate func forget(_ slot: FileSlot) {
    self.ring.withLock { ring in
      guard let index = ring.places[ObjectIdentifier(slot)], !slot.isAdmitted else { return }
      _ = ring.remove(at: index)
    }
  }
}

/// One file that is opened when it is needed.
public final class FileSlot: Sendable {
  private struct State {
    var file: (any DiskFile)?
    var wasUsed = false
    var isAdmitted = false
  }
  private let cache: OpenFileCache
  private let directory: String
  private let baseOffset: Offset
  private let kind: LogFileName.Kind
  private let suffix: String
  private let state = Mutex(State())

  /// - Parameter suffix: behind the file's name, while it does not count.
  init(directory: String, baseOffset: Offset, kind: LogFileName.Kind, suffix: String, cache: OpenFileCache) {
    (self.directory, self.baseOffset, self.kind, self.suffix, self.cache) = (directory, baseOffset, kind, suffix, cache)
  }

  /// Spelled out when it is asked for: a log may have thousands of files that nobody opens.
  var path: String { self.directory + "/" + LogFileName.name(self.baseOffset, self.kind) + self.suffix }

  fileprivate var isAdmitted: Bool { self.state.withLock { $0.isAdmitted } }

  var fileIfOpen: (any DiskFile)? { self.state.withLock { $0.file } }

  /// The file, opened for reading and writing if it is not open. With `.create`, made if it is missing.
  func open(_ mode: OpenMode = .readWrite) throws(DiskError) -> any DiskFile {
    if let file = self.state.withLock({ state in
      state.wasUsed = true
      return state.file
    }) {
      return file
    }
    let file = try self.openFile(mode)
    let isNew = self.state.withLock { state in
      state.wasUsed = true
      // Two may open at one time: either file will do, but only one entry in the ring.
      if state.file == nil { state.file = file }
      defer { state.isAdmitted = true }
      return !state.isAdmitted
    }
    if isNew { self.cache.admit(self) }
    return file
  }

  private func openFile(_ mode: OpenMode) throws(DiskError) -> any DiskFile {
    do throws(DiskError) { return try self.cache.disk.open(self.path, mode) } catch {
      guard error.isTransient else { throw error }
    }
    self.cache.makeRoom()
    return try self.cache.disk.open(self.path, mode)
  }

  /// Closes the file for good or until it is needed again.
  func release() {
    let wasAdmitted = self.state.withLock { state in
      state.file = nil
      defer { state.isAdmitted = false }
      return state.isAdmitted
    }
    if wasAdmitted { self.cache.forget(self) }
  }

  /// For the cache, under its lock.
  fileprivate func close() {
    self.state.withLock { state in
      state.file = nil
      state.isAdmitted = false
    }
  }

  /// Takes the flag of use away, or closes the file if it is away already. True if it was closed.
  fileprivate func closeUnlessUsed() -> Bool {
    self.state.withLock { state in
      if state.wasUsed {
        state.wasUsed = false
        return false
      }
      state.file = nil
      state.isAdmitted = false
      return true
    }
  }
}
