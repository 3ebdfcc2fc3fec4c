import AccessControl
import Model
import NIOCore
import SASL
import Wire

/// One SCRAM credential of a user. Brokers never return keys or salts.
public struct ScramCredentialDescription: Hashable, Sendable {
  public var user: String
  public var mechanism: ScramMechanism
  public var iterations: Int32
}

extension KafkaAdmin {
  /// The credentials of the given users (nil: all), sorted by user. A user that does not exist has none.
  public func describeScramCredentials(users: [String]? = nil) async throws(KafkaError) -> [ScramCredentialDescription] {
    // Brokers read an empty list as all users.
    if users?.isEmpty == true { return [] }
    let request = DescribeUserScramCredentialsRequest(users: users.map { Set($0.map(ExactName.init)).map { .init(name: $0.text) } })
    return try await self.cluster.retrying("describe users") { () throws(KafkaError) in
      let response = try await self.cluster.send(request, to: .any)
      if response.errorCode != .none { throw KafkaError(response.errorCode, response.errorMessage, about: "users", needs: .describe) }
      var found: [ScramCredentialDescription] = []
      for result in response.results where result.errorCode != .resourceNotFound {
        if result.errorCode != .none { throw KafkaError(result.errorCode, result.errorMessage, about: "users", needs: .describe) }
        for info in result.credentialInfos {
          guard let mechanism = ScramMechanism(rawValue: info.mechanism) else { continue }
          found.append(ScramCredentialDescription(user: result.user, mechanism: mechanism, iterations: info.iterations))
        }
      }
      return found.sorted { (ExactName($0.user), $0.mechanism.rawValue) < (ExactName($1.user), $1.mechanism.rawValue) }
    }
  }

  /// Creates or replaces a credential. The request carries the salted password, which is enough to log in: use TLS.
  public func setScramCredential(
    user: String, mechanism: ScramMechanism, password: Secret, iterations: Int32 = 4_096
  ) async throws(KafkaError) {
    guard !password.isEmpty else { throw KafkaError(.invalidArgument, "the password must not be empty") }
    guard ScramMechanism.iterationRange.contains(iterations) else {
      throw KafkaError(.invalidArgument, "the iteration count must be in \(ScramMechanism.iterationRange)")
    }
    let salt = Scram.randomSalt()
    let salted: Secret
    do { salted = try Scram.saltedPassword(mechanism, password: password, salt: salt, iterations: iterations) } catch {
      throw KafkaError(.invalidArgument, "\(error)")
    }
    let upsertion = AlterUserScramCredentialsRequest.ScramCredentialUpsertion(
      name: user, mechanism: mechanism.rawValue, iterations: iterations, salt: ByteBuffer(bytes: salt.revealedBytes),
      saltedPassword: ByteBuffer(bytes: salted.revealedBytes))
    try await self.alter(user, AlterUserScramCredentialsRequest(upsertions: [upsertion]))
  }

  /// Throws `RESOURCE_NOT_FOUND` if the user has no such credential.
  public func deleteScramCredential(user: String, mechanism: ScramMechanism) async throws(KafkaError) {
    try await self.alter(user, AlterUserScramCredentialsRequest(deletions: [.init(name: user, mechanism: mechanism.rawValue)]))
  }

  package func alter(_ user: String, _ request: AlterUserScramCredentialsRequest) async throws(KafkaError) {
    try await self.cluster.changing("alter user \(user)") { () throws(KafkaError) in
      guard let result = try await self.cluster.send(request, to: .controller).results.first else { throw Self.missing("user \(user)") }
      if result.errorCode != .none { throw KafkaError(result.errorCode, result.errorMessage, about: "users", needs: .alter) }
    }
  }
}
