import Base
import NIOCore
import Wire

/// The `throttle_time_ms` of an encoded response.
struct ThrottleTimeField: Sendable {
  private static let responses: [any ThrottledResponse.Type] = WireCatalog.responses.compactMap { $0 as? any ThrottledResponse.Type }

  let key: ApiKey
  let version: Int16

  /// Raises the field to at least `throttle` and returns its previous value. A response without the field is unchanged.
  /// `frame` starts with the length prefix.
  func raise(to throttle: Duration, in frame: inout ByteBuffer) -> Duration {
    let milliseconds = Int32(clamping: throttle.wholeMilliseconds)
    var reader = WireReader(frame)
    _ = try? reader.readInteger("length", as: Int32.self)
    guard (try? ResponseHeader(from: &reader, apiKey: self.key, version: self.version)) != nil else { return .zero }
    let bodyIndex = frame.writerIndex - reader.remaining
    // A fetch response cannot be decoded here, because its records may be in files. The field comes first.
    if self.key == .fetch || self.key == .shareFetch {
      if milliseconds > 0 { frame.setInteger(milliseconds, at: bodyIndex) }
      return .zero
    }
    guard let type = Self.responses.first(where: { $0.apiKey == self.key }),
      var response = try? type.init(from: &reader, version: self.version)
    else { return .zero }
    let previous = response.throttleTimeMs
    if milliseconds > previous {
      response.throttleTimeMs = milliseconds
      frame.moveWriterIndex(to: bodyIndex)
      frame.writeImmutableBuffer(response.encoded(version: self.version).buffer)
      frame.setInteger(Int32(clamping: frame.readableBytes - Frame.prefixByteCount), at: frame.readerIndex)
    }
    return .milliseconds(previous)
  }
}
