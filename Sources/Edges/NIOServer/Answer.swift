import Broker
import Environment
import NIOCore

/// A response on its way out of a connection: an `OutgoingFrame` with its size. A single buffer needs no array.
public struct Answer: Sendable {
  public typealias Piece = OutgoingFrame.Piece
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

  public init(_ frame: OutgoingFrame) {
    if frame.pieces.count == 1, case .bytes(let bytes) = frame.pieces[0] {
      self.init(bytes)
    } else {
      self.init(frame.pieces)
    }
  }

  /// Its pieces in order.
  public func forEach(_ body: (Piece) -> Void) {
    switch self.content {
    case .bytes(let bytes): body(.bytes(bytes))
    case .pieces(let pieces): for piece in pieces { body(piece) }
    }
  }
}
