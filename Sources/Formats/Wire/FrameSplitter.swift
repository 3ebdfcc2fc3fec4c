import NIOCore

/// Cuts a connection's bytes into frames: a 4-byte big-endian length, then that many bytes.
///
/// Frames are slices of the read buffer. What is left over at the end of a turn is copied into a small buffer of the connection's own;
/// the next read puts it in front, so every frame is contiguous. A frame larger than half a read buffer gets a buffer of its own,
/// which grows with what has arrived, never with what was promised, and which reads then fill directly.
///
/// The turns: `bufferForRead` before the system call, `receive` after it, `next` until it has no frame, `settle`. Who does not lend
/// buffers, as a client with a connection of its own to read from, does without the first and the last.
public struct FrameSplitter {
  public enum Step: Hashable {
    case frame(ByteBuffer)
    case incomplete
    case broken(FramingError)
  }

  private enum Holding {
    /// Nothing between turns; inside a turn `input` is a buffer of the loop.
    case shared
    /// `input` belongs to the connection and is copied in front of the next read.
    case remainder
    /// `input` belongs to the connection; reads go into it.
    case growing
    /// `input` was handed to a read and is expected back.
    case lent
  }

  private var input = ByteBuffer()
  private var holding = Holding.shared
  /// `bufferForRead` was called and `receive` not yet.
  private var readIsPending = false
  /// The buffer that was lent did not come back before the next read: its bytes are gone.
  private var lostRead = false
  private var isFirstFrame = true
  /// The last frame was a large one, so the next read is kept short: then most of the next large frame goes straight into its own buffer.
  private var expectsLargeFrame = false
  public let frameByteCountMax: Int
  /// Set while memory is scarce: reads into the loop's buffer are short, so that a connection that must then wait holds little.
  public var savesMemory = false
  /// Set while the frames are SASL tokens without a request header. One of GSSAPI's is empty.
  public var allowsEmptyFrames: Bool = false

  /// Set for a trusted peer: a large frame is then collected in a reused buffer of its declared size, which never has to grow.
  public var frameBuffers: FrameBuffers?

  static let prefixByteCount = Frame.prefixByteCount
  private static let sliceStartMax = 1 << 24
  private static let shortReadByteCount = 4096
  private static let savingReadByteCount = 32 << 10
  /// Promised bytes are believed up to here: pages that nothing arrives in are never touched.
  private static let largeBufferByteCountMin = 1 << 20

  public init(frameByteCountMax: Int) { self.frameByteCountMax = frameByteCountMax }

  /// Bytes received and not yet given out as frames.
  public var pendingByteCount: Int { self.input.readableBytes }
  /// Bytes of memory held between turns.
  public var heldByteCount: Int { self.input.capacity }

  /// The declared size of the next frame, prefix included; nil until a valid prefix has arrived.
  public var nextFrameByteCount: Int? { self.input.frameByteCount }
  /// The API key of the next frame, if it is a request; nil until it has arrived.
  public var nextApiKey: Int16? { self.input.getInteger(at: self.input.readerIndex + Self.prefixByteCount) }

  // MARK: Reading

  /// The buffer for the next read of the socket, with what is left of the last one in front.
  public mutating func bufferForRead(from pool: ReceiveBuffers) -> ByteBuffer {
    defer { self.readIsPending = true }
    switch self.holding {
    case .lent:
      self.lostRead = true
      return pool.take()
    case .shared:
      var buffer = pool.take()
      if self.expectsLargeFrame { buffer.narrow(to: Self.shortReadByteCount) }
      if self.savesMemory { buffer.narrow(to: Self.savingReadByteCount) }
      return buffer
    case .remainder:
      var buffer = pool.take()
      buffer.writeImmutableBuffer(self.input)
      if self.savesMemory { buffer.narrow(to: buffer.writerIndex + Self.savingReadByteCount) }
      return buffer
    case .growing:
      var buffer = ByteBuffer()
      swap(&buffer, &self.input)
      self.holding = .lent
      if buffer.writableBytes == 0 { buffer = self.grown(buffer) }
      return buffer
    }
  }

  /// A buffer of four times what has arrived, but no longer than the frame that is arriving, if there is one.
  private func grown(_ buffer: ByteBuffer) -> ByteBuffer {
    let have = buffer.readableBytes
    var capacity = have * 4
    if let total = buffer.frameByteCount, total > have { capacity = min(capacity, total) }
    var larger = ByteBufferAllocator().buffer(capacity: capacity)
    larger.writeImmutableBuffer(buffer)
    larger.narrow(to: capacity)
    return larger
  }

  /// Takes in what was read: the buffer from `bufferForRead`, or, if that was not asked for, just the new bytes.
  public mutating func receive(_ buffer: ByteBuffer) {
    if self.readIsPending || self.input.readableBytes == 0 {
      self.input = buffer
      self.holding = self.holding == .lent ? .growing : .shared
    } else if self.holding == .growing, self.input.readerIndex == 0 {
      // Grows twofold each time, so that a long frame is not copied again with every piece of it.
      self.input.writeImmutableBuffer(buffer)
    } else {
      var joined = ByteBufferAllocator().buffer(capacity: self.input.readableBytes + buffer.readableBytes)
      joined.writeImmutableBuffer(self.input)
      joined.writeImmutableBuffer(buffer)
      self.input = joined
      self.holding = .growing
    }
    self.readIsPending = false
  }

  // MARK: Splitting

  /// `next` has something to say: a whole frame is waiting, or a broken one.
  public var hasFrame: Bool {
    guard let total = self.input.frameByteCount else { return self.input.readableBytes >= Self.prefixByteCount }
    return self.input.readableBytes >= total
  }

  /// The next frame without its length prefix.
  public mutating func next() -> Step {
    if self.lostRead { return .broken(.lostRead) }
    guard let length = self.input.getInteger(at: self.input.readerIndex, as: Int32.self) else { return .incomplete }
    if self.isFirstFrame, let other = FramingError.recognise(UInt32(bitPattern: length)) { return .broken(.otherProtocol(other)) }
    if length <= 0, length < 0 || !self.allowsEmptyFrames { return .broken(.nonPositiveLength(length)) }
    if Int(length) > self.frameByteCountMax { return .broken(.tooLong(length, max: self.frameByteCountMax)) }
    guard self.input.readableBytes - Self.prefixByteCount >= Int(length) else { return .incomplete }
    self.input.moveReaderIndex(forwardBy: Self.prefixByteCount)
    self.isFirstFrame = false
    // A slice cannot begin beyond 16 MiB of its storage without a copy; a view of all of it can.
    if self.input.readerIndex < Self.sliceStartMax, let frame = self.input.readSlice(length: Int(length)) { return .frame(frame) }
    var frame = self.input
    frame.moveWriterIndex(to: frame.readerIndex + Int(length))
    self.input.moveReaderIndex(forwardBy: Int(length))
    return .frame(frame)
  }

  /// Ends a turn: keeps what is left in memory of a fitting size and gives the loop's buffer back.
  public mutating func settle(to pool: ReceiveBuffers) {
    if self.holding == .lent { return }
    let have = self.input.readableBytes
    if have == 0 {
      if self.holding == .shared { self.release(self.input, to: pool) } else { self.expectsLargeFrame = true }
      if self.holding == .growing, let frameBuffers = self.frameBuffers {
        frameBuffers.giveBack(self.input)
      } else if self.holding == .growing, self.input.storageCapacity == pool.byteCount {
        pool.giveBack(self.input)
      }
      self.input = ByteBuffer()
      self.holding = .shared
      return
    }
    switch self.holding {
    case .growing where self.input.readerIndex == 0: return
    case .remainder, .lent: return
    case .growing, .shared: self.keep(have, pool)
    }
  }

  /// Copies an incomplete frame out of the received buffer. A TLS handler reuses that buffer, and copies all of it if it is still shared.
  public mutating func releaseReceivedBuffer() {
    if self.holding == .growing, self.input.readableBytes == 0, let frameBuffers = self.frameBuffers {
      frameBuffers.giveBack(self.input)
      self.holding = .shared
    }
    guard self.holding == .shared else { return }
    let rest = self.input
    self.input = ByteBuffer()
    guard rest.readableBytes > 0 else { return }
    if let whole = self.wholeFrameBuffer(for: rest) {
      self.input = whole
    } else {
      self.input.reserveCapacity(min(rest.frameByteCount ?? 0, max(4 * rest.readableBytes, Self.largeBufferByteCountMin)))
    }
    self.input.writeImmutableBuffer(rest)
    self.holding = .growing
  }

  /// An empty buffer that holds all of the incomplete frame in `start`.
  private func wholeFrameBuffer(for start: ByteBuffer) -> ByteBuffer? {
    guard let total = start.frameByteCount, total > start.readableBytes, total - Self.prefixByteCount <= self.frameByteCountMax
    else { return nil }
    return self.frameBuffers?.take(byteCount: total)
  }

  private mutating func keep(_ have: Int, _ pool: ReceiveBuffers) {
    let left = self.input
    let total = left.frameByteCount ?? have
    if var whole = self.wholeFrameBuffer(for: left) {
      whole.writeImmutableBuffer(left)
      whole.narrow(to: total)
      self.input = whole
      if self.holding == .shared { self.release(left, to: pool) }
      self.holding = .growing
      return
    }
    let isLarge = max(total, have) > pool.byteCount / 2
    let capacity = isLarge && !self.savesMemory ? max(have, min(total, max(4 * have, Self.largeBufferByteCountMin))) : have
    // New memory would cost a page fault for every 4 KiB. Clients' requests have at most 1 MiB by default.
    let fitsPool: Bool = capacity > pool.byteCount / 2 && capacity <= pool.byteCount
    var own = fitsPool ? pool.take() : ByteBufferAllocator().buffer(capacity: capacity)
    own.writeImmutableBuffer(left)
    if isLarge { own.narrow(to: capacity) }
    self.input = own
    if self.holding == .shared { self.release(left, to: pool) }
    self.holding = isLarge ? .growing : .remainder
    self.expectsLargeFrame = isLarge
  }

  private mutating func release(_ buffer: ByteBuffer, to pool: ReceiveBuffers) {
    self.expectsLargeFrame = false
    pool.giveBack(buffer)
  }
}

extension ByteBuffer {
  /// The length of the frame that starts at the reader index, prefix included; nil if the prefix is not there or not a length.
  fileprivate var frameByteCount: Int? {
    guard let length = self.getInteger(at: self.readerIndex, as: Int32.self), length > 0 else { return nil }
    return Int(length) + FrameSplitter.prefixByteCount
  }

  /// Makes the buffer end at `capacity`, though more is allocated: a read then stops there.
  fileprivate mutating func narrow(to capacity: Int) {
    guard capacity < self.capacity else { return }
    let written = self.writerIndex
    self.moveWriterIndex(to: capacity)
    guard var narrowed = self.getSlice(at: 0, length: capacity) else { return }
    self = ByteBuffer()
    narrowed.moveWriterIndex(to: written)
    swap(&self, &narrowed)
  }
}
