import Base
import ConfigCore
import Controller
import Environment
import Metadata
import Model
import Peers
import Replication
import Synchronization
import Wire

/// Runs a controller's `ControllerRegistrationMachine`: takes what it says to the active controller, which may be this very process.
///
/// Inputs come from any thread; what follows from them happens after unlocking.
final class ControllerRegistrar: Sendable {
  private struct State: Sendable {
    var machine = ControllerRegistrationMachine()
    var timer: (any TimerHandle)?
    var armedFor: Instant?
  }

  private let environment: any Environment
  private let channel: any ControllerChannel
  private let registration: ControllerRegistration
  private let event: @Sendable (ControllerRegistrationEvent) -> Void
  private let state = Mutex(State())

  private static var timeout: Duration { .seconds(10) }

  init(
    _ registration: ControllerRegistration, environment: any Environment, channel: any ControllerChannel,
    event: @escaping @Sendable (ControllerRegistrationEvent) -> Void
  ) {
    (self.registration, self.environment, self.channel, self.event) = (registration, environment, channel, event)
  }

  func applied(_ image: MetadataImage) {
    self.tell(
      .metadataApplied(
        isPossible: image.metadataVersion >= MetadataVersion.controllerRegistration,
        isRegistered: self.registration.isStored(in: image)))
  }

  func tell(_ input: ControllerRegistrationMachine.Input) { self.tell(input) { _ in } }

  private func tell(_ input: ControllerRegistrationMachine.Input, _ prepare: (inout State) -> Void) {
    let effects = self.state.withLock { state in
      prepare(&state)
      let now = self.environment.now()
      var effects: [ControllerRegistrationMachine.Effect] = []
      state.machine.handle(input, now: now, into: &effects)
      self.arm(&state, now)
      return effects
    }
    for effect in effects {
      switch effect {
      case .register(let number): self.register(number)
      case .event(let event): self.event(event)
      }
    }
  }

  private func arm(_ state: inout State, _ now: Instant) {
    guard let deadline = state.machine.nextDeadline else {
      state.timer?.cancel()
      (state.timer, state.armedFor) = (nil, nil)
      return
    }
    if let armed = state.armedFor, armed <= deadline { return }
    state.timer?.cancel()
    state.armedFor = deadline
    state.timer = self.environment.schedule(after: max(.zero, deadline - now)) { [weak self] in
      self?.tell(.timerFired) { $0.armedFor = nil }
    }
  }

  private func register(_ number: UInt64) {
    var request = ControllerRegistrationRequest(
      controllerId: self.registration.nodeID.rawValue, incarnationId: self.registration.incarnationID)
    request.rack = self.registration.rack
    request.listeners = self.registration.endpoints.map {
      .init(name: $0.name, host: $0.host, port: $0.port, securityProtocol: $0.securityProtocol.rawValue)
    }
    request.features = self.registration.features.map {
      .init(name: $0.name, minSupportedVersion: $0.versions.lowerBound, maxSupportedVersion: $0.versions.upperBound)
    }
    self.channel.call(request, timeout: Self.timeout) { [weak self] result in
      let error: ErrorCode? = if case .success(let response) = result { response.errorCode } else { nil }
      self?.tell(.registrationEnded(number, error))
    }
  }
}
