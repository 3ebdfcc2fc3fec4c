import Model

/// A controller says where it is reached and what it can work with (KIP-919). There is no session and no epoch behind it, as there is with
/// brokers: the last one that registers under an id is the one that is known.
public struct RegisterController: ControllerRequest {
  public var registration: ControllerRegistration
  public init(_ registration: ControllerRegistration) { self.registration = registration }
  public typealias Response = Void

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Void> {
    guard state.image.metadataVersion >= MetadataVersion.controllerRegistration else {
      throw ApiError(.unsupportedVersion, "The cluster's metadata.version is too low for controllers to register.")
    }
    if self.registration.nodeID < NodeID(0) {
      throw ApiError(.invalidRegistration, "Controller id \(self.registration.nodeID) must not be negative.")
    }
    if self.registration.endpoints.isEmpty { throw ApiError(.invalidRegistration, "A controller needs at least one listener.") }
    if self.registration.isKafka { try state.image.checkKafkaMayRegister() }
    // Said twice, it is true already: the answer to the first may have been lost.
    if state.image.controller(self.registration.nodeID) == self.registration { return Decision([], ()) }
    return Decision([.registerController(self.registration)], ())
  }
}
