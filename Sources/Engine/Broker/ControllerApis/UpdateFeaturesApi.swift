import Controller
import Environment
import Metadata
import Model
import Raft
import Wire

/// UpdateFeatures (KIP-584). `kraft.version` is the quorum's own (KIP-853): what is asked for is checked as a whole, the quorum is raised,
/// and then the rest is written.
final class UpdateFeaturesApi: Sendable {
  private let quorum: RaftDriver
  private let decisions: ControllerDecisions

  init(quorum: RaftDriver, decisions: ControllerDecisions) {
    self.quorum = quorum
    self.decisions = decisions
  }

  func handleUpdateFeatures(_ context: RequestContext, _ request: UpdateFeaturesRequest) {
    let updates = request.featureUpdates.map { update in
      let type: Metadata.UpdateFeatures.UpgradeType = update.allowDowngrade ? .safeDowngrade : .upgrade
      return Metadata.UpdateFeatures.Update(
        update.feature, update.maxVersionLevel, context.version >= 1 ? update.upgradeType : type.rawValue)
    }
    let decision = Metadata.UpdateFeatures(
      updates, validateOnly: request.validateOnly, kraftVersion: self.quorum.machine.log.version.rawValue)
    guard !request.validateOnly, updates.contains(where: { $0.name == KRaftVersion.feature }) else {
      return self.decideFeatures(decision, context, request)
    }
    var check = decision
    check.validateOnly = true
    let raised = updates.first { $0.name == KRaftVersion.feature }.map { KRaftVersion(rawValue: $0.level) } ?? .staticVoters
    self.decisions.decide(check, for: context, timeoutMs: request.timeoutMs) { result in
      if case .failure(let error) = result {
        return context.reject(request, error)
      }
      self.quorum.raiseVersion(to: raised) { error in
        if let error {
          context.noteNotController(error)
          return context.reject(request, error)
        }
        var rest = decision
        rest.kraftVersion = raised.rawValue
        self.decideFeatures(rest, context, request)
      }
    }
  }

  private func decideFeatures(
    _ decision: Metadata.UpdateFeatures, _ context: RequestContext, _ request: UpdateFeaturesRequest
  ) {
    self.decisions.decideOnce(decision, for: context, timeoutMs: request.timeoutMs) { result in
      switch result {
      case .failure(let error):
        context.reject(request, error)
      case .success:
        var response = UpdateFeaturesResponse(errorCode: .none, errorMessage: nil)
        response.results = request.featureUpdates.map { .init(feature: $0.feature, errorCode: .none, errorMessage: nil) }
        context.respond(response)
      }
    }
  }
}
