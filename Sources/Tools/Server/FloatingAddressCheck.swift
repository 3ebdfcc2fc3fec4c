import CommandSupport
import ConfigCore
import HostAddresses
import KafkaClient
import Model

/// Whether this host can use its `floating.address`. It changes nothing.
enum FloatingAddressCheck {
  /// Blocks. Call it before the ports are bound, or nodes that start together wait for each other's responses.
  static func run(_ config: BrokerConfig, security: NodeSecurity) throws(StartError) {
    guard let floating = config.floating else { return }
    let subject: String = "\(Keys.cluster.floatingAddress.name)=\(floating.address)"
    let conflict: String?
    do throws(AddressError) {
      if let command = floating.command { try SubnetInterface.check(command: command) }
      conflict = try Self.conflict(floating, config.nodeID, ControllerSurvey(config, security: security))
    } catch { throw StartError(.configuration, "\(subject): \(error)") }
    if let conflict { throw StartError(.address, "\(subject): \(conflict)") }
  }

  private static func conflict(_ floating: FloatingConfig, _ node: NodeID, _ survey: ControllerSurvey?) throws(AddressError) -> String? {
    let interface: SubnetInterface = try SubnetInterface(of: floating.address)
    // An heir without a controller lets go of it within this time.
    let deadline: ContinuousClock.Instant = .now + .seconds(8)
    while true {
      // A cloud's router responds for every address.
      let isInUse: Bool = try floating.command == nil ? interface.isInUse() : false
      let known: [FloatingAddressDescription]? = try? Blocking.wait { await survey?.floatingAddresses() ?? [] }
      let own: FloatingAddressDescription? = known?.first { $0.address == "\(floating.address.ip)" }
      if let own, own.owner != node.rawValue { return "it belongs to broker \(own.owner)" }
      if !isInUse || own.map({ $0.holder != node.rawValue }) == true { return nil }
      if .now >= deadline { return "it is in use on another host, and no controller says that a broker has taken it over" }
      _ = try? Blocking.wait { try? await Task.sleep(for: .milliseconds(300)) }
    }
  }
}
