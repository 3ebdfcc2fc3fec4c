import Testing

@testable import ConfigCore

/// Stores every pair of values, as Kafka's controller would without validation, and checks what a starting broker makes of them.
@Suite struct DynamicConfigModelTests {
  private struct Stored {
    var name: String
    var value: String
    /// The only listener that the value may close.
    var closes: String?
    /// What must hold for each listener that is served.
    var holds: (ListenerSecurity) -> Bool
  }

  private static let file: String = """
    listeners=PLAINTEXT://h:1,SSL://h:2,SASL_PLAINTEXT://h:3
    sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512
    ssl.truststore.location=/static
    ssl.client.auth=requested
    """

  private var candidates: [Stored] {
    let (tls, sasl) = ("listener.name.ssl.ssl.", "listener.name.sasl_plaintext.sasl.")
    let map = "PLAINTEXT:SSL,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT"
    return [
      Stored(name: "log.roll.ms", value: "-1") { _ in true },
      Stored(name: "ssl.client.auth", value: "required") { $0.name != "SSL" || $0.authenticatesClients },
      Stored(name: tls + "client.auth", value: "required") { $0.name != "SSL" || $0.authenticatesClients },
      Stored(name: tls + "client.auth", value: "none") { $0.name != "SSL" || $0.clientAuth != "none" },
      Stored(name: tls + "truststore.location", value: "/new") { $0.name != "SSL" || $0.value("ssl.truststore.location") == "/new" },
      Stored(name: "sasl.enabled.mechanisms", value: "NTLM", closes: "SASL_PLAINTEXT") { $0.mechanisms.isEmpty },
      Stored(name: sasl + "kerberos.principal.to.local.rules", value: "RULE:[1:$1]") { _ in true },
      Stored(name: sasl + "enabled.mechanisms", value: "SCRAM-SHA-512", closes: "SASL_PLAINTEXT") { $0.mechanisms.count < 2 },
      Stored(name: "listener.name.sasl_plaintext.connections.max.reauth.ms", value: "1h", closes: "SASL_PLAINTEXT") {
        $0.mechanisms.isEmpty
      },
      Stored(name: "listener.security.protocol.map", value: map, closes: "PLAINTEXT") { $0.securityProtocol != .plaintext },
      Stored(name: "listeners", value: "SSL://h:2,SASL_PLAINTEXT://h:3,?", closes: "PLAINTEXT") { $0.name != "PLAINTEXT" },
    ]
  }

  private func firstViolation(_ mutant: DynamicConfigMutant?) throws -> String? {
    let settings = try StaticConfig(file: ("f", Self.file))
    let started = try BrokerConfig(BrokerConfigLayers(staticConfig: settings))
    for first in self.candidates {
      for second in self.candidates where first.name < second.name {
        let values: ConfigValues = ["log.retention.ms": "5", first.name: first.value, second.name: second.value]
        let usable = DynamicBrokerConfig.usable(values, isPerBroker: true, mutant: mutant)
        let layers = BrokerConfigLayers(staticConfig: settings, dynamicBroker: usable)
        if (try? layers.topicDefaults().retention) != .milliseconds(5) { return "\(values): a valid value is lost" }
        for listener in started.listeners {
          let stored = StoredListenerConfig(listener, layers, started: started, mutant: mutant)
          let config = stored.conflict == nil ? try? DynamicListenerConfig(stored.layers, kinds: [.store, .setup], mutant: mutant) : nil
          if let served = (config?.broker ?? (stored.isSatisfied(by: [:]) ? started : nil))?.security.listener(named: listener.name) {
            if !first.holds(served) || !second.holds(served) { return "\(values): \(listener) is weaker than stored" }
          } else if ![first.closes, second.closes].contains(listener.name) {
            return "\(values): \(listener) is closed without cause"
          }
        }
      }
    }
    return nil
  }

  @Test func noListenerIsWeakerThanStored() throws { #expect(try self.firstViolation(nil) == nil) }

  @Test(arguments: [("10.0.0.2", true), ("0.0.0.0", false), ("", false), ("[::]", false)])
  func aNewAddressClosesAListenerOnlyIfItIsWider(_ host: String, _ isServed: Bool) throws {
    let settings = try StaticConfig(file: ("f", "listeners=PLAINTEXT://\(host):1\nadvertised.listeners=PLAINTEXT://h:1"))
    let started = try BrokerConfig(BrokerConfigLayers(staticConfig: settings))
    let layers = BrokerConfigLayers(staticConfig: settings, dynamicBroker: ["listeners": "PLAINTEXT://10.0.0.1:1"])
    #expect((StoredListenerConfig(started.listeners[0], layers, started: started).conflict == nil) == isServed)
  }

  #if APUS_MUTANTS
    @Test(arguments: DynamicConfigMutant.allCases)
    func theCheckerFinds(_ mutant: DynamicConfigMutant) throws { #expect(try self.firstViolation(mutant) != nil) }
  #endif
}
