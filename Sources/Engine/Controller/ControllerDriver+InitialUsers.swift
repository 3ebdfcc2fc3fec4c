import Environment
import Metadata
import Model

extension ControllerDriver {
  /// Runs after every step of the active controller until it succeeds, because any step can register the last upgraded node.
  func createInitialUsers(_ state: inout State, _ aftermath: inout Aftermath) {
    guard state.failure == nil, state.active?.hasDecidedInitialUsers == false, let machine = self.decidingMachine(state) else { return }
    do throws(ApiError) { _ = try CreateInitialUsers().decide(on: machine, nextOffset: self.quorum.logEndOffset) } catch {
      if state.active?.initialUsersError != error { aftermath.append { self.listener.controllerEvent(.initialUsersDelayed(error)) } }
      state.active?.initialUsersError = error
      return
    }
    state.active?.hasDecidedInitialUsers = true
    self.decide(CreateInitialUsers(), &state, &aftermath) { result in
      switch result {
      case .success(let count): if count > 0 { self.listener.controllerEvent(.initialUsersCreated(count: count)) }
      case .failure(let error): self.listener.controllerEvent(.initialUsersDelayed(error))
      }
    }
  }
}
