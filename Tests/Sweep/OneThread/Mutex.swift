import Builtin
@_exported import Synchronization

/// Takes the place of `Synchronization.Mutex` in a process of one thread. Whoever takes it twice still ends the process.
@frozen public struct Mutex<Value: ~Copyable>: ~Copyable, @unchecked Sendable {
  @usableFromInline let isHeld: Cell<Bool>
  @usableFromInline let value: Cell<Value>

  @_transparent public init(_ value: consuming sending Value) {
    self.isHeld = Cell(false)
    self.value = Cell(value)
  }

  @_transparent public borrowing func withLock<R: ~Copyable, E: Error>(_ body: (inout Value) throws(E) -> R) throws(E) -> R {
    precondition(!self.isHeld.address.pointee, "a mutex is taken twice")
    self.isHeld.address.pointee = true
    defer { self.isHeld.address.pointee = false }
    return try body(&self.value.address.pointee)
  }

  @_transparent public borrowing func withLockIfAvailable<R: ~Copyable, E: Error>(_ body: (inout Value) throws(E) -> R) throws(E) -> R? {
    if self.isHeld.address.pointee { return nil }
    return try self.withLock(body)
  }
}

/// A value that can be changed where it lies, in a `let`.
@frozen @usableFromInline @_rawLayout(like: Value, movesAsLike) struct Cell<Value: ~Copyable>: ~Copyable {
  @usableFromInline @_transparent var address: UnsafeMutablePointer<Value> { UnsafeMutablePointer(Builtin.addressOfRawLayout(self)) }
  @usableFromInline @_transparent init(_ value: consuming Value) { self.address.initialize(to: value) }
  @inlinable deinit { self.address.deinitialize(count: 1) }
}
