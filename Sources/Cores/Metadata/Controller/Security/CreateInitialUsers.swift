import AccessControl
import Model

/// Creates the users of the controller's configuration, each at most once in the life of the cluster.
///
/// The log remembers each name, so a deleted user stays deleted. A user who already has a credential is left unchanged.
public struct CreateInitialUsers: ControllerRequest {
  /// The number of users created.
  public typealias Response = Int

  public init() {}

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Int> {
    let security = state.image.security.value
    var names: Set<ExactName> = []
    var changes: [SecurityChange] = []
    var createdCount = 0
    for user in state.settings.initialUsers where !user.name.isEmpty && !security.initialUsers.contains(ExactName(user.name)) {
      let isNew = ScramMechanism.allCases.allSatisfy { security.credentials[user.name, $0] == nil }
      if names.insert(ExactName(user.name)).inserted {
        changes.append(.initialUser(user.name))
        if isNew { createdCount += 1 }
      }
      if isNew { changes.append(.scramCredential(user: user.name, user.mechanism, user.credential)) }
    }
    return try state.securityDecision(changes, createdCount)
  }
}
