import AccessControl
import CommandSupport
import JSON
import KafkaClient
import Model

/// The SCRAM credentials of one user.
package struct UserAccount {
  private let name: String
  /// Nil for all that the user has, or for both if the user is new.
  private let mechanisms: [ScramMechanism]?
  private let admin: KafkaAdmin

  private var label: String { "user \(TerminalText.escaped(self.name))" }

  package init(_ name: String, mechanisms: [ScramMechanism]? = nil, _ admin: KafkaAdmin) {
    (self.name, self.mechanisms, self.admin) = (name, mechanisms, admin)
  }

  /// Throws unless the user is as new as expected.
  func credentials(isNew: Bool) async throws -> [ScramCredentialDescription] {
    let existing: [ScramCredentialDescription]
    do throws(KafkaError) { existing = try await self.admin.describeScramCredentials(users: [self.name]) } catch {
      // ALTER implies DESCRIBE, so it is the one permission to ask for.
      throw error.isAuthorizationFailure ? KafkaError(.clusterAuthorizationFailed, about: "users", needs: .alter) : error
    }
    if isNew, existing.contains(where: { self.mechanisms?.contains($0.mechanism) ?? true }) {
      throw CommandFailure("\(self.label) already exists; `apus user alter` changes the password")
    }
    if !isNew, existing.isEmpty { throw CommandFailure("\(self.label) does not exist; `apus user create` creates it") }
    return existing
  }

  /// `password` is called only if the change can be made.
  package func setPassword(
    isNew: Bool, iterations: Int32? = nil, _ password: () throws -> Secret
  ) async throws -> (set: [ScramMechanism], unchanged: [ScramMechanism]) {
    let existing: [ScramCredentialDescription] = try await self.credentials(isNew: isNew)
    let mechanisms: [ScramMechanism] = self.mechanisms ?? (isNew ? ScramMechanism.allCases : existing.map { $0.mechanism })
    let secret: Secret = try password()
    // A request may name a user only once.
    for mechanism in mechanisms {
      let count: Int32 = iterations ?? existing.first { $0.mechanism == mechanism }?.iterations ?? 4_096
      try await self.admin.setScramCredential(user: self.name, mechanism: mechanism, password: secret, iterations: count)
    }
    return (mechanisms, existing.map { $0.mechanism }.filter { !mechanisms.contains($0) })
  }

  package func delete() async throws -> [ScramMechanism] {
    var deleted: [ScramMechanism] = []
    for mechanism in self.mechanisms ?? ScramMechanism.allCases {
      do throws(KafkaError) {
        try await self.admin.deleteScramCredential(user: self.name, mechanism: mechanism)
        deleted.append(mechanism)
      } catch {
        if error.code != .resourceNotFound { throw error }
      }
    }
    if deleted.isEmpty { throw CommandFailure("\(self.label) \(self.mechanisms == nil ? "does not exist" : "has no such credential")") }
    return deleted
  }

  package static func json(_ credential: ScramCredentialDescription) -> JSONValue {
    .object([
      ("name", .string(credential.user)), ("mechanism", .string(credential.mechanism.name)),
      ("iterations", .integer(Int64(credential.iterations))),
    ])
  }
}
