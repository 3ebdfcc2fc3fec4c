import Broker
import Environment
import NIOCore

/// One answer on its way out of a connection: an `OutgoingFrame` that has forgotten which kind of disk its files are on.
///
/// The code of a generic class that is called through NIO's protocols is never specialised, and costs several times as much; so from
/// here to the socket nothing is generic.
public struct Answer: Sendable {
  public enum Piece: Sendable {
    case bytes(ByteBuffer)
    case file(any DiskFile, position: Int64, byteCount: Int)
  }
  private enum Content: Sendable {
    case bytes(ByteBuffer)
    case pieces([Piece])
  }
  private let content: Content
  /// Bytes on the wire.
  public let byteCount: Int
  /// The part of `byteCount` that is not in files.
  let memoryByteCount: Int

  public init(_ bytes: ByteBuffer) {
    self.content = .bytes(bytes)
    self.byteCount = bytes.readableBytes
    self.memoryByteCount = bytes.readableBytes
  }

  public init(_ pieces: [Piece]) {
    var (memoryByteCount, fileByteCount) = (0, 0)
    for piece in pieces {
      switch piece {
      case .bytes(let bytes): memoryByteCount += bytes.readableBytes
      case .file(_, position: _, byteCount: let count): fileByteCount += count
      }
    }
    self.content = .pieces(pieces)
    self.byteCount = memoryByteCount + fileByteCount
    self.memoryByteCount = memoryByteCount
  }

  public init<File: DiskFile>(_ frame: OutgoingFrame<File>) {
    if frame.pieces.count == 1, case .bytes(let bytes) = frame.pieces[0] {
      self.init(bytes)
      return
    }
    var pieces: [Piece] = []
    pieces.reserveCapacity(frame.pieces.count)
    for piece in frame.pieces {
      switch piece {
      case .bytes(let bytes): pieces.append(.bytes(bytes))
      case .file(let file, let position, let byteCount): pieces.append(.file(file, position: position, byteCount: byteCount))
      }
    }
    self.init(pieces)
  }

  /// Its pieces in order.
  public func forEach(_ body: (Piece) -> Void) {
    switch self.content {
    case .bytes(let bytes): body(.bytes(bytes))
    case .pieces(let pieces): for piece in pieces { body(piece) }
    }
  }
}
