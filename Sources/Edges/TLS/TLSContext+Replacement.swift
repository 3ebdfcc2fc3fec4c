import NIOCore
import NIOEmbedded

/// Kafka's checks before a dynamic config replaces a listener's stores.
extension TLSContext {
  /// ACLs rely on the subject, and clients on the host names.
  public func checkNames(replacing old: TLSContext, allowsNewSubject: Bool, allowsFewerNames: Bool) throws(TLSError) {
    guard let before = old.current.identity?.chain.first else { return }
    guard let after = self.current.identity?.chain.first else { throw TLSError("the keystore cannot be removed") }
    if !allowsNewSubject, before.subject.lowercased() != after.subject.lowercased() {
      throw TLSError(
        "the certificate's subject would change from '\(before.subject.prefix(200))' to '\(after.subject.prefix(200))'; "
          + "start the broker with ssl.allow.dn.changes=true to allow that")
    }
    if !allowsFewerNames, let lost = before.names.first(where: { !after.names.contains($0) }) {
      throw TLSError("the new certificate lacks \(lost.prefix(200)); start the broker with ssl.allow.san.changes=true to allow that")
    }
  }

  /// Runs a handshake in memory between this client context and `server`, without host name verification. Blocks.
  public func checkHandshake(with server: TLSContext) throws(TLSError) {
    let handlers = [try self.makeClientHandler(host: "localhost", verifiesHostName: false), server.makeServerHandler()]
    let channels = handlers.map { EmbeddedChannel(handler: $0) }
    defer {
      for channel in channels {
        channel.close(promise: nil)
        // Past the wait for the peer's close_notify.
        channel.embeddedEventLoop.advanceTime(by: .seconds(1))
      }
    }
    do {
      for channel in channels { channel.connect(to: try SocketAddress(ipAddress: "127.0.0.1", port: 0), promise: nil) }
      // A handshake has at most five flights.
      for flight in 0..<8 {
        let (sender, receiver) = (channels[flight % 2], channels[1 - flight % 2])
        sender.embeddedEventLoop.run()
        try sender.throwIfErrorCaught()
        while let bytes = try sender.readOutbound(as: ByteBuffer.self) { try receiver.writeInbound(bytes) }
      }
    } catch {
      throw error as? TLSError ?? TLSError("\(error)")
    }
    guard handlers.allSatisfy({ ($0 as? HandshakeHandler)?.isVerified == true }) else { throw TLSError("the handshake did not complete") }
  }
}

extension TLSSettings {
  /// These settings with the key store and trust store of `other`.
  public func withStores(of other: TLSSettings) -> TLSSettings {
    var result = self
    (result.keystore, result.certificateChain, result.truststore) = (other.keystore, other.certificateChain, other.truststore)
    (result.keystorePassword, result.keyPassword) = (other.keystorePassword, other.keyPassword)
    result.truststorePassword = other.truststorePassword
    return result
  }
}
