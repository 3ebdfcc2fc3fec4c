import AccessControl
import Metadata
import Model
import NIOCore
import Peers
import VirtualWorld
import Wire

/// One ACL, SCRAM credential or quota of a user. The ACL allows reading every topic.
struct SecurityItem: Sendable, Hashable, CustomStringConvertible {
  enum Kind: Sendable, CaseIterable { case acl, credential, quota }

  private static let byteRate: Double = 50_000
  private static let key: [UInt8] = Array(1...32)

  let kind: Kind
  let user: String

  var description: String { "the \(self.kind) of \(self.user)" }
  private var principal: String { Principal(user: self.user).description }

  func exists(in image: MetadataImage) -> Bool {
    switch self.kind {
    case .acl: !image.acls.matching(AclFilter(principal: self.principal, operation: .read, permission: .allow)).isEmpty
    case .credential: image.scramCredentials[self.user, .sha256]?.storedKey == Secret(bytes: Self.key)
    case .quota: image.clientQuotas[QuotaEntity(user: .init(self.user)), .consumerByteRate] == Self.byteRate
    }
  }

  /// Creates or removes the item. `done` receives nil if there was no response.
  func send(removing: Bool, to peer: Peer, timeout: Duration, _ done: @escaping @Sendable (ErrorCode?) -> Void) {
    let (topic, literal) = (AclResourceType.topic.rawValue, AclPatternType.literal.rawValue)
    let (read, allow) = (AclOperation.read.rawValue, AclPermission.allow.rawValue)
    switch self.kind {
    case .acl where removing:
      let filter = DeleteAclsRequest.DeleteAclsFilter(
        resourceTypeFilter: topic, resourceNameFilter: "*", patternTypeFilter: literal, principalFilter: self.principal, hostFilter: "*",
        operation: read, permissionType: allow)
      peer.call(DeleteAclsRequest(filters: [filter]), timeout: timeout) { done(try? $0.get().filterResults.first?.errorCode) }
    case .acl:
      let creation = CreateAclsRequest.AclCreation(
        resourceType: topic, resourceName: "*", resourcePatternType: literal, principal: self.principal, host: "*", operation: read,
        permissionType: allow)
      peer.call(CreateAclsRequest(creations: [creation]), timeout: timeout) { done(try? $0.get().results.first?.errorCode) }
    case .credential:
      let (mechanism, key) = (ScramMechanism.sha256.rawValue, ByteBuffer(bytes: Self.key))
      let request = AlterUserScramCredentialsRequest(
        deletions: removing ? [.init(name: self.user, mechanism: mechanism)] : [],
        upsertions: removing ? [] : [.init(name: self.user, mechanism: mechanism, iterations: 4_096, salt: key, saltedPassword: key)])
      peer.call(request, timeout: timeout) { done(try? $0.get().results.first?.errorCode) }
    case .quota:
      let entry = AlterClientQuotasRequest.EntryData(
        entity: [.init(entityType: QuotaEntityType.user.rawValue, entityName: self.user)],
        ops: [.init(key: QuotaKey.consumerByteRate.rawValue, value: Self.byteRate, remove: removing)])
      peer.call(AlterClientQuotasRequest(entries: [entry]), timeout: timeout) { done(try? $0.get().entries.first?.errorCode) }
    }
  }
}
