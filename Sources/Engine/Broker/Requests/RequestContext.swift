import Base
import Environment
import Model
import NIOCore
import Storage
import Wire

/// One request on its way to an answer. A class, because it is passed on often and has a dozen references.
final class RequestContext: Sendable {
  let header: RequestHeader
  let client: ClientContext
  let reply: Reply
  /// The request in bytes, without its length prefix.
  let byteCount: Int
  /// Nil without an authorizer, and for this node's own requests.
  let access: RequestAccess?

  init(header: RequestHeader, client: ClientContext, reply: Reply, byteCount: Int, access: RequestAccess? = nil) {
    (self.header, self.client, self.reply, self.byteCount, self.access) = (header, client, reply, byteCount, access)
  }

  func with(header: RequestHeader? = nil, reply: Reply? = nil) -> RequestContext {
    RequestContext(
      header: header ?? self.header, client: self.client, reply: reply ?? self.reply, byteCount: self.byteCount, access: self.access)
  }

  var version: Int16 { self.header.apiVersion }
  var clientID: String? { self.header.clientId }
  var recordMemoryAllowance: Int { self.reply.sink.recordMemoryAllowance }

  /// Answers with `response` in the request's version.
  func respond<Response: WireMessage>(_ response: Response) { self.respond(response, version: self.version) }

  func respond<Response: WireMessage>(_ response: Response, version: Int16) {
    var writer = self.beginFrame(Response.self, version: version, capacity: 256)
    response.encode(into: &writer, version: version)
    if self.finish(&writer) { self.reply.send(bytes: writer.buffer) }
  }

  /// Answers with `response`, whose external records are `slices`, in the order in which the response mentions them.
  /// - Parameter recordByteCount: the size of the records that are in memory, to reserve room for them at once.
  func respond<Response: WireMessage>(_ response: Response, slices: [RecordSlice], recordByteCount: Int) {
    var writer = self.beginFrame(Response.self, version: self.version, capacity: 256 + recordByteCount)
    response.encode(into: &writer, version: self.version)
    guard self.finish(&writer) else { return }
    if slices.isEmpty { return self.reply.send(bytes: writer.buffer) }
    invariant(writer.splices.count == slices.count, "\(slices.count) slices for \(writer.splices.count) places in the answer")
    var pieces: [OutgoingFrame.Piece] = []
    pieces.reserveCapacity(slices.count * 2 + 1)
    var written = 0
    for (splice, slice) in zip(writer.splices, slices) {
      if splice.position > written, let part = writer.buffer.getSlice(at: written, length: splice.position - written) {
        pieces.append(.bytes(part))
        written = splice.position
      }
      switch slice {
      case .file(let slice): pieces.append(.file(slice.file, position: slice.position, byteCount: slice.byteCount))
      case .memory(let parts): for bytes in parts { pieces.append(.bytes(bytes)) }
      }
    }
    if writer.buffer.writerIndex > written, let part = writer.buffer.getSlice(at: written, length: writer.buffer.writerIndex - written) {
      pieces.append(.bytes(part))
    }
    self.reply.send(OutgoingFrame(pieces))
  }

  /// Answers with what `encode` writes, behind a header of version 0.
  func respond(encode: (inout WireWriter) -> Void) {
    var writer = WireWriter(ByteBufferAllocator().buffer(capacity: 256))
    writer.writeInteger(Int32(0))
    writer.writeInteger(self.header.correlationId)
    encode(&writer)
    if self.finish(&writer) { self.reply.send(bytes: writer.buffer) }
  }

  /// Rejects the whole request.
  @_semantics("optimize.sil.specialize.generic.never") @inline(never)
  func reject(_ request: some ApiRequest, _ error: ApiError) {
    if let detailed = request as? any DetailedRejection { return self.respond(detailed.rejection(error, version: self.version)) }
    self.respond(request.refusal(error.code, message: error.message, version: self.version))
  }

  private var captured: CapturedReply? { ((self.reply.sink as? AuditedReply)?.sink ?? self.reply.sink) as? CapturedReply }

  /// The ID that the forwarding broker gave the request, or `.zero`.
  var requestID: KafkaUUID { self.captured?.requestID ?? .zero }

  /// `request` behind the client's own header.
  func frame(for request: some ApiRequest) -> ByteBuffer {
    var writer = WireWriter()
    self.header.encode(into: &writer)
    request.encode(into: &writer, version: self.version)
    return writer.buffer
  }

  /// Answers with what another node has answered, header and all; it names the request by the number that the client gave it.
  func respond(withAnswer answer: ByteBuffer) {
    var frame = ByteBufferAllocator().buffer(capacity: answer.readableBytes + Frame.prefixByteCount)
    frame.writeInteger(Int32(answer.readableBytes))
    frame.writeImmutableBuffer(answer)
    self.reply.send(OutgoingFrame(frame))
  }

  /// Whoever passed the request on is told as much, and tries another node.
  func noteNotController(_ error: ApiError) {
    if error.code == .notController { self.captured?.noteNotController() }
  }

  /// No answer is due.
  func skip() { self.reply.skip() }

  /// Ends the connection once everything before has been answered.
  func close(reason: String) { self.reply.sink.close(reason: reason) }

  private func beginFrame<Response: WireMessage>(_: Response.Type, version: Int16, capacity: Int) -> WireWriter {
    var writer = WireWriter(ByteBufferAllocator().buffer(capacity: capacity))
    // The length prefix, known at the end.
    writer.writeInteger(Int32(0))
    ResponseHeader(correlationId: self.header.correlationId).encode(into: &writer, apiKey: Response.apiKey, version: version)
    return writer
  }

  /// False if it has become longer than a frame can be: then the connection ends instead.
  private func finish(_ writer: inout WireWriter) -> Bool {
    guard let byteCount = Int32(exactly: writer.byteCount - 4) else {
      self.close(reason: "a response of \(writer.byteCount) bytes exceeds the maximum frame size")
      return false
    }
    writer.buffer.setInteger(byteCount, at: 0)
    return true
  }
}
