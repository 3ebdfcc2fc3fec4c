import AccessControl
import Metadata
import Model
import NIOCore
import Wire

// Converts between `SecurityChange` and Kafka's metadata records.
extension SecurityChange {
  var record: MetadataRecord {
    switch self {
    case .acl(let id, let binding):
      .accessControlEntry(
        AccessControlEntryRecord(
          id: id, resourceType: binding.pattern.resourceType.rawValue, resourceName: binding.pattern.name,
          patternType: binding.pattern.patternType.rawValue, principal: binding.principal.description, host: binding.host,
          operation: binding.operation.rawValue, permissionType: binding.permission.rawValue))
    case .removeAcl(let id): .removeAccessControlEntry(RemoveAccessControlEntryRecord(id: id))
    case .scramCredential(let user, let mechanism, let credential?):
      .userScramCredential(
        UserScramCredentialRecord(
          name: user, mechanism: mechanism.rawValue, salt: ByteBuffer(bytes: credential.salt.revealedBytes),
          storedKey: ByteBuffer(bytes: credential.storedKey.revealedBytes),
          serverKey: ByteBuffer(bytes: credential.serverKey.revealedBytes),
          iterations: credential.iterations))
    case .scramCredential(let user, let mechanism, nil):
      .removeUserScramCredential(RemoveUserScramCredentialRecord(name: user, mechanism: mechanism.rawValue))
    case .delegationToken(let token):
      .delegationToken(
        DelegationTokenRecord(
          owner: token.owner.description, requester: token.requester.description, renewers: token.renewers.map { $0.description },
          issueTimestamp: token.issueTime.rawValue, maxTimestamp: token.maxTime.rawValue, expirationTimestamp: token.expiryTime.rawValue,
          tokenId: token.id, keyFingerprint: token.keyFingerprint ?? 0))
    case .removeDelegationToken(let id): .removeDelegationToken(RemoveDelegationTokenRecord(tokenId: id))
    case .quota(let entity, let key, let value):
      .clientQuota(
        ClientQuotaRecord(
          entity: entity.components.map { .init(entityType: $0.type, entityName: $0.name) }, key: key.rawValue, value: value ?? 0,
          remove: value == nil))
    // Kafka has no such record. It is stored like a receipt, but without a request ID.
    case .initialUser(let name): .noOp(NoOpRecord(appliedItems: [.init(name: name)]))
    }
  }

  init(_ record: AccessControlEntryRecord) throws(MetadataRecordError) {
    do throws(ApiError) {
      let binding = try AclBinding(
        resourceType: record.resourceType, name: record.resourceName, patternType: record.patternType, principal: record.principal,
        host: record.host, operation: record.operation, permission: record.permissionType)
      self = .acl(id: record.id, binding)
    } catch { throw .invalidRecord("AccessControlEntryRecord", error) }
  }

  init(_ record: UserScramCredentialRecord) throws(MetadataRecordError) {
    let credential = ScramCredential(
      salt: Secret(bytes: Array(buffer: record.salt)), storedKey: Secret(bytes: Array(buffer: record.storedKey)),
      serverKey: Secret(bytes: Array(buffer: record.serverKey)), iterations: record.iterations)
    self = .scramCredential(user: record.name, try Self.mechanism(record.mechanism), credential)
  }

  init(_ record: RemoveUserScramCredentialRecord) throws(MetadataRecordError) {
    self = .scramCredential(user: record.name, try Self.mechanism(record.mechanism), nil)
  }

  init(_ record: DelegationTokenRecord) throws(MetadataRecordError) {
    let renewers = record.renewers.compactMap { Principal(parsing: $0) }
    guard let owner = Principal(parsing: record.owner), let requester = Principal(parsing: record.requester),
      renewers.count == record.renewers.count
    else { throw .invalidRecord("DelegationTokenRecord", ApiError(.invalidPrincipalType, "A principal does not have the form Type:name.")) }
    self = .delegationToken(
      DelegationToken(
        id: record.tokenId, owner: owner, requester: requester, renewers: renewers, issueTime: Timestamp(record.issueTimestamp),
        expiryTime: Timestamp(record.expirationTimestamp), maxTime: Timestamp(record.maxTimestamp),
        keyFingerprint: record.keyFingerprint == 0 ? nil : record.keyFingerprint))
  }

  init(_ record: ClientQuotaRecord) throws(MetadataRecordError) {
    do throws(ApiError) {
      var entity = try QuotaEntity(components: record.entity.map { ($0.entityType, $0.entityName) })
      // The image needs the stored spelling of an address.
      if entity.ip != nil { entity.ip = QuotaEntity.Name(record.entity[0].entityName) }
      guard let key = QuotaKey(rawValue: record.key) else {
        throw ApiError(.invalidRequest, "Unknown quota \(record.key.debugDescription).")
      }
      self = .quota(entity, key, record.remove ? nil : record.value)
    } catch { throw .invalidRecord("ClientQuotaRecord", error) }
  }

  private static func mechanism(_ code: Int8) throws(MetadataRecordError) -> ScramMechanism {
    guard let mechanism = ScramMechanism(rawValue: code) else { throw .invalidField("the SCRAM mechanism", Int64(code)) }
    return mechanism
  }
}
