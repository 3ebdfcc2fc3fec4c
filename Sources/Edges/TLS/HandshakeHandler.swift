import NIOCore
import NIOSSL
import NIOTLS

/// Inserts NIOSSL's handler before itself, verifies the host name and names a rejected certificate. No data passes until then.
///
/// NIOSSL's own check also accepts a certificate for the IP address that a name resolved to, which would trust DNS.
final class HandshakeHandler: ChannelDuplexHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundIn = ByteBuffer

  private let tls: NIOSSLHandler
  private let expectedHost: String?
  /// What the owner wrote early. Its handshake timeout bounds the wait.
  private var heldWrites: [(data: NIOAny, promise: EventLoopPromise<Void>?)] = []
  private var failure: (any Error)?
  private(set) var isVerified: Bool = false

  init(_ tls: NIOSSLHandler, expectedHost: String?) { (self.tls, self.expectedHost) = (tls, expectedHost) }

  func peerCertificate() throws(TLSError) -> CertificateInfo? {
    try TLSError.naming("the peer's certificate") { try self.tls.peerCertificate.map { try CertificateInfo(der: $0.toDERBytes()) } }
  }

  func handlerAdded(context: ChannelHandlerContext) {
    do { try context.pipeline.syncOperations.addHandler(self.tls, position: .before(self)) } catch { self.reject(context, error) }
  }

  func handlerRemoved(context: ChannelHandlerContext) { self.failWrites(ChannelError.ioOnClosedChannel) }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    guard case .handshakeCompleted? = event as? TLSUserEvent else { return context.fireUserInboundEventTriggered(event) }
    if let host = self.expectedHost {
      let certificate = try? self.peerCertificate()
      guard certificate?.matches(host: host) == true else {
        let names = (certificate?.names ?? []).joined(separator: ", ").prefix(300)
        return self.reject(context, TLSError("the server's certificate does not match the host name '\(host)': it is for [\(names)]"))
      }
    }
    self.isVerified = true
    let writes = self.heldWrites
    self.heldWrites = []
    for write in writes { context.write(write.data, promise: write.promise) }
    if !writes.isEmpty { context.flush() }
    context.fireUserInboundEventTriggered(event)
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) { if self.isVerified { context.fireChannelRead(data) } }

  func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
    if self.isVerified { return context.write(data, promise: promise) }
    if let failure = self.failure { promise?.fail(failure) } else { self.heldWrites.append((data, promise)) }
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    if self.isVerified { return context.fireErrorCaught(error) }
    // Later errors are consequences of the first.
    guard self.failure == nil else { return }
    var error = error
    if TLSFailure.reasons(of: error).contains("CERTIFICATE_VERIFY_FAILED"), let certificate = try? self.peerCertificate() {
      let untrusted = """
        certificate '\(certificate.subject.prefix(200))' is not trusted: check that the truststore has its CA \
        '\(certificate.issuer.prefix(200))' and that its key usage allows \(self.tls is NIOSSLServerHandler ? "clientAuth" : "serverAuth")
        """
      error = TLSError("the peer's \(certificate.validityProblem()?.description ?? untrusted)")
    }
    self.failure = error
    context.fireErrorCaught(error)
    self.failWrites(error)
  }

  private func reject(_ context: ChannelHandlerContext, _ error: any Error) {
    self.errorCaught(context: context, error: error)
    context.close(promise: nil)
  }

  private func failWrites(_ error: any Error) {
    let writes = self.heldWrites
    (self.heldWrites, self.failure) = ([], self.failure ?? error)
    for write in writes { write.promise?.fail(error) }
  }
}
