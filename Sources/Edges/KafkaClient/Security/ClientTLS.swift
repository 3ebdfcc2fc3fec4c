import AccessControl
import NIOCore
import TLS

/// The keys and trusted certificates of a client's TLS connections. Files are read once, by the initializer. Only copies are equal.
public struct ClientTLS: Hashable, Sendable {
  private final class Factory: Sendable {
    let make: @Sendable (String) throws -> any ChannelHandler
    init(_ make: @escaping @Sendable (String) throws -> any ChannelHandler) { self.make = make }
  }

  private let factory: Factory

  /// Files may be PEM, PKCS12 or JKS. Throws `.invalidArgument` if one cannot be used.
  ///
  /// - Parameters:
  ///   - trustFile: the CAs that sign the brokers' certificates. Nil uses the system's CAs.
  ///   - certificateFile: the client's certificate chain, for mutual TLS. Not needed if `keyFile` contains it.
  public init(
    trustFile: String? = nil, certificateFile: String? = nil, keyFile: String? = nil, keyPassword: Secret? = nil,
    verifiesHostname: Bool = true
  ) throws(KafkaError) {
    var settings = TLSSettings(caFile: trustFile, certificateFile: certificateFile, keyFile: keyFile, keyPassword: keyPassword)
    settings.verifiesHostName = verifiesHostname
    do { self.init(try TLSContext(settings, role: .client)) } catch { throw KafkaError(.invalidArgument, "\(error)") }
  }

  /// From the `ssl.*` properties of the Java client or librdkafka.
  public init(properties: [String: String]) throws(KafkaError) {
    do { self.init(try TLSContext(TLSSettings(lookup: { properties[$0] }), role: .client)) } catch {
      throw KafkaError(.invalidArgument, "\(error)")
    }
  }

  package init(_ context: TLSContext) { self.init(makeHandler: { try context.makeClientHandler(host: $0) }) }

  /// `makeHandler` runs once per connection, on its event loop.
  package init(makeHandler: @escaping @Sendable (_ host: String) throws -> any ChannelHandler) { self.factory = Factory(makeHandler) }

  package func makeHandler(host: String) throws -> any ChannelHandler { try self.factory.make(host) }

  public static func == (left: ClientTLS, right: ClientTLS) -> Bool { left.factory === right.factory }
  public func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self.factory)) }
}
