import CommandSupport
import ConfigCore
import HostAddresses
import KafkaClient
import Model
import NIOCore
import NIOServer

/// Whether this host can use its `floating.address`. It changes nothing.
enum FloatingAddressCheck {
  /// Blocks. Call it before the ports are bound, or nodes that start together wait for each other's responses.
  static func run(_ config: BrokerConfig, security: NodeSecurity) throws(StartError) {
    if let problem = Self.misplacedListener(config) { throw StartError(.configuration, problem) }
    guard let floating = config.floating else { return }
    let subject: String = "\(Keys.cluster.floatingAddress.name)=\(floating.address)"
    let conflict: String?
    do throws(AddressError) {
      if let command = floating.command { try SubnetInterface.check(command: command) }
      conflict = try Self.conflict(floating, config.nodeID, ControllerSurvey(config, security: security))
    } catch { throw StartError(.configuration, "\(subject): \(error)") }
    if let conflict { throw StartError(.address, "\(subject): \(conflict)") }
  }

  /// Also without `floating.address`: the address of the last process can still be bound, for a few seconds.
  private static func misplacedListener(_ config: BrokerConfig) -> String? {
    func resolve(_ host: String) -> [IPAddress] {
      (config.floating == nil ? [host] : AddressOverrides.addresses(of: host)).compactMap { IPAddress($0) }
    }
    let local: [IPAddress] = ((try? System.enumerateDevices()) ?? []).compactMap { $0.address?.ipAddress.flatMap { IPAddress($0) } }
    let own: [Listener] = config.floating?.listeners ?? []
    func floats(_ ip: IPAddress) -> Bool {
      ip == config.floating?.address.ip || local.contains(ip) && SubnetInterface.isFloating(local: ip)
    }
    var fixed: [(name: String, host: String?)] = [
      (Keys.console.httpListener.name, config.console.address?.host),
      (Keys.console.registryListener.name, config.console.registryAddress?.host),
    ]
    for listener in config.listeners + config.advertisedListeners + config.cluster.controllerListeners {
      guard let address = config.floating?.address, own.contains(where: { $0.name == listener.name }) else {
        fixed.append(("listener \(listener.name)", listener.host))
        continue
      }
      for ip in resolve(listener.host)
      where ip != address.ip && FloatingAddress("\(ip)/\(address.prefixLength)")?.isOnSubnet(of: address) == true {
        return "listener \(listener.name) is on the floating address \(address.ip), but advertised.listeners sends its clients to \(ip)"
      }
    }
    for case (let name, let host?) in fixed where resolve(host).contains(where: floats) {
      let advice: String = config.floating == nil ? ", or set floating.address again" : ""
      return "\(name) uses \(host), a floating address that will leave this host; give it a fixed address\(advice)"
    }
    return nil
  }

  private static func conflict(_ floating: FloatingConfig, _ node: NodeID, _ survey: ControllerSurvey?) throws(AddressError) -> String? {
    let interface: SubnetInterface = try SubnetInterface(of: floating.address)
    // An heir without a controller lets go of it within this time.
    let deadline: ContinuousClock.Instant = .now + .seconds(8)
    while true {
      // A cloud's router responds for every address.
      let isInUse: Bool = try floating.command == nil ? interface.isInUse() : false
      let known: [FloatingAddressDescription]? = try? Blocking.wait { await survey?.floatingAddresses() ?? [] }
      let own: FloatingAddressDescription? = known?.first { FloatingAddress($0.address)?.ip == floating.address.ip }
      if let own, own.owner != node.rawValue { return "it belongs to broker \(own.owner)" }
      if !isInUse || own.map({ $0.holder != node.rawValue }) == true { return nil }
      if .now >= deadline { return "it is in use on another host, and no controller says that a broker has taken it over" }
      _ = try? Blocking.wait { try? await Task.sleep(for: .milliseconds(300)) }
    }
  }
}
