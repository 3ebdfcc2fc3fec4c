/// A broker's floating address, and the listeners on it.
public struct FloatingConfig: Hashable, Sendable {
  public let address: FloatingAddress
  public let listeners: [Listener]
  /// The path of the program that moves an address.
  public let command: String?
  public let commandTimeout: Duration

  /// Nil if there is none.
  init?(_ reader: BrokerConfigReader, listeners: ListenerConfig) throws(ConfigError) {
    guard let text = reader.text(Keys.cluster.floatingAddress) else { return nil }
    let key: String = Keys.cluster.floatingAddress.name
    guard let address = FloatingAddress(text) else {
      throw .invalid(key, text, "it must be one IP address with the prefix length of its subnet, such as 10.0.0.101/24")
    }
    if let problem = Self.problem(of: address, listeners) { throw .invalid(key, text, problem) }
    let command: String? = reader.text(Keys.cluster.floatingAddressCommand)
    if let command, !command.hasPrefix("/") {
      throw .invalid(Keys.cluster.floatingAddressCommand.name, command, "it must be the absolute path of a program, without arguments")
    }
    let timeout: Duration = try reader.read(Keys.cluster.floatingAddressCommandTimeoutMs)
    (self.address, self.command, self.commandTimeout) = (address, command, timeout)
    self.listeners = listeners.bound.filter { IPAddress($0.host) == address.ip }
  }

  private static func problem(of address: FloatingAddress, _ config: ListenerConfig) -> String? {
    func floats(_ listener: Listener) -> Bool { IPAddress(listener.host) == address.ip }
    if config.bound.isEmpty { return "only a broker can have one" }
    if !address.isAssignable { return "a network, broadcast, loopback, link-local or multicast address cannot float" }
    let bound: [Listener] = config.bound + config.controllers
    if let open = bound.first(where: { $0.host.isEmpty || ["0.0.0.0", "::"].contains(IPAddress($0.host)?.description) }) {
      return "listener \(open) would also accept connections to a lost broker's address; give it a host in listeners"
    }
    let forNodes: [String] = config.controllerNames + [config.interBrokerName, config.interBrokerFallbackName ?? ""]
    let all: [Listener] = bound + config.advertised + config.advertisedControllers
    if let inner = all.first(where: { floats($0) && forNodes.contains($0.name) }) {
      return "listener \(inner) carries traffic between nodes, which must stay on a fixed address; "
        + "give clients a listener of their own, and set inter.broker.listener.name"
    }
    let own: [Listener] = config.bound.filter(floats)
    if own.isEmpty || own.contains(where: { $0.port == 0 }) { return "listeners must have an entry with this IP address and a fixed port" }
    let hidden: Listener? = own.first { listener in !config.advertised.contains { $0.name == listener.name } }
    return hidden.map { "listener \($0.name) is missing from advertised.listeners" }
  }
}
