import Broker
import Environment
import NIOCore
import Wire

/// Writes responses to a TLS connection, which cannot use `sendfile`. It reads and encrypts the next chunk only when the socket has
/// taken the previous one, so a slow client holds one chunk however much it fetched. Confined to the connection's loop.
final class ChunkedWriter: @unchecked Sendable {
  private enum Item {
    case piece(Answer.Piece)
    case marker(EventLoopPromise<Void>)
  }

  /// Seven TLS records. Their ciphertext fits into 128 KiB, which the TLS handler keeps for the life of the connection.
  private static let chunkByteCount: Int = 7 * 16_384
  /// After this many chunks the loop's other connections get a turn.
  private static let chunksPerTurn: Int = 16

  private let loop: DataLoop
  private let highWatermark: Int
  private let runBlocking: (@escaping @Sendable () -> Void) -> Void
  private var target: (context: ChannelHandlerContext, connection: Connection)?
  private var items: CircularBuffer<Item> = []
  /// Waiting for the socket, the disk or the next turn.
  private var isWaiting: Bool = false
  private var isFlushing: Bool = false
  private var chunkCount: Int = 0
  private var isWritable: Bool = true
  private(set) var unsentByteCount: Int = 0

  init(loop: DataLoop, highWatermark: Int, runBlocking: @escaping (@escaping @Sendable () -> Void) -> Void) {
    (self.loop, self.highWatermark, self.runBlocking) = (loop, highWatermark, runBlocking)
  }

  func start(_ context: ChannelHandlerContext, _ connection: Connection) { self.target = (context, connection) }

  func stop() {
    self.target = nil
    while let item = self.items.popFirst() {
      if case .marker(let promise) = item { promise.fail(ChannelError.ioOnClosedChannel) }
    }
  }

  func write(_ answers: [Answer]) {
    for answer in answers {
      self.unsentByteCount += answer.byteCount
      answer.forEach(self.append)
    }
  }

  private func append(_ piece: Answer.Piece) { self.items.append(.piece(piece)) }

  /// Completes when the socket has taken everything written so far.
  func mark() -> EventLoopFuture<Void> {
    let promise = self.loop.eventLoop.makePromise(of: Void.self)
    if self.target == nil { promise.fail(ChannelError.ioOnClosedChannel) } else { self.items.append(.marker(promise)) }
    return promise.futureResult
  }

  func flush() {
    if self.isFlushing { return }
    self.isFlushing = true
    while !self.isWaiting, let context = self.target?.context, !self.items.isEmpty {
      if case .marker(let promise) = self.items.first {
        self.items.removeFirst()
        promise.succeed()
      } else if self.chunkCount < Self.chunksPerTurn {
        self.chunkCount += 1
        do throws(DiskError) { try self.sendChunk(context) } catch { self.fail(error) }
      } else {
        (self.isWaiting, self.chunkCount) = (true, 0)
        // A task that is due at once would run before the loop polls its sockets.
        self.loop.eventLoop.scheduleTask(in: .microseconds(20)) { self.resume() }
      }
    }
    if self.items.isEmpty { self.chunkCount = 0 }
    self.isFlushing = false
    let isWritable = self.unsentByteCount <= (self.isWritable ? self.highWatermark : self.highWatermark / 2)
    guard isWritable != self.isWritable else { return }
    self.isWritable = isWritable
    self.target?.connection.writabilityChanged(isWritable)
  }

  private func resume() {
    self.isWaiting = false
    self.flush()
  }

  /// The response's length may already be sent, so the connection cannot continue.
  private func fail(_ error: DiskError) {
    let connection = self.target?.connection
    self.stop()
    connection?.abort(.limit("cannot send records: \(error)"))
  }

  private func sendChunk(_ context: ChannelHandlerContext) throws(DiskError) {
    var chunk = self.loop.buffers.take()
    defer { self.loop.buffers.giveBack(chunk) }
    while chunk.readableBytes < Self.chunkByteCount, case .piece(let piece) = self.items.first {
      let free = Self.chunkByteCount - chunk.readableBytes
      switch piece {
      case .bytes(var bytes):
        self.items.removeFirst()
        let count = min(free, bytes.readableBytes)
        bytes.readWithUnsafeReadableBytes { chunk.writeBytes(UnsafeRawBufferPointer(rebasing: $0[..<count])) }
        if bytes.readableBytes > 0 { self.items.prepend(.piece(.bytes(bytes))) }
      case .file(let file, let position, let byteCount):
        let count = min(free, byteCount)
        let isCached = file.isCached(position..<position + Int64(count))
        if !isCached, chunk.readableBytes > 0 { return self.send(chunk, context) }
        self.items.removeFirst()
        if count < byteCount { self.items.prepend(.piece(.file(file, position: position + Int64(count), byteCount: byteCount - count))) }
        guard isCached else { return self.load(file, position: position, byteCount: count) }
        try Self.read(file, position: position, byteCount: count, into: &chunk)
      }
    }
    self.send(chunk, context)
  }

  private func send(_ chunk: ByteBuffer, _ context: ChannelHandlerContext) {
    let byteCount = chunk.readableBytes
    self.isWaiting = true
    context.writeAndFlush(NIOAny(chunk)).whenComplete { result in
      guard case .success = result else { return self.target?.connection.abort(.peerClosed) ?? () }
      self.unsentByteCount -= byteCount
      self.resume()
    }
  }

  /// Reads records that are not in the page cache on another thread.
  private func load(_ file: any DiskFile, position: Int64, byteCount: Int) {
    self.isWaiting = true
    self.runBlocking {
      do throws(DiskError) {
        var bytes = ByteBuffer()
        try Self.read(file, position: position, byteCount: byteCount, into: &bytes)
        self.loop.eventLoop.execute { [bytes] in
          if self.target != nil { self.items.prepend(.piece(.bytes(bytes))) }
          self.resume()
        }
      } catch {
        self.loop.eventLoop.execute { self.fail(error) }
      }
    }
  }

  private static func read(_ file: any DiskFile, position: Int64, byteCount: Int, into bytes: inout ByteBuffer) throws(DiskError) {
    var failure: DiskError?
    let count = bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: byteCount) { memory in
      do throws(DiskError) { return try file.read(into: UnsafeMutableRawBufferPointer(rebasing: memory[..<byteCount]), at: position) } catch
      {
        failure = error
        return 0
      }
    }
    if count < byteCount { throw failure ?? DiskError(.io, operation: "read", path: "\(byteCount) bytes at position \(position)") }
  }
}
