import AccessControl
import Model

/// Sets and removes client quotas. Each entry succeeds or fails as a whole.
public struct AlterClientQuotas: RetriableRequest {
  /// One error or nil for each entry.
  public typealias Response = [ApiError?]

  public struct Entry: Sendable {
    fileprivate let entity: Result<QuotaEntity, ApiError>
    fileprivate let operations: [(key: String, value: Double?)]

    /// A nil name is the default entity. A nil value removes the quota.
    public init(entity: [(type: String, name: String?)], operations: [(key: String, value: Double?)]) {
      self.entity = Result { () throws(ApiError) in try QuotaEntity(components: entity) }
      self.operations = operations
    }
  }

  private let entries: [Entry]
  private let validateOnly: Bool

  public init(_ entries: [Entry], validateOnly: Bool = false) { (self.entries, self.validateOnly) = (entries, validateOnly) }

  /// Errors do not depend on the state, so one item stands for the whole request.
  public func appliedItems(in response: Response) -> [RequestReceipt.Item] { [RequestReceipt.Item()] }

  public func decide(on state: ControllerMachine, nextOffset: Offset, applied: [RequestReceipt.Item]) throws(ApiError) -> Decision<Response>
  {
    var counts: [QuotaEntity: Int] = [:]
    for entry in self.entries {
      if case .success(let entity) = entry.entity { counts[entity, default: 0] += 1 }
    }
    var changes: [SecurityChange] = []
    var errors: Response = []
    for entry in self.entries {
      do throws(ApiError) {
        let entity = try entry.entity.get()
        guard counts[entity] == 1 else { throw ApiError(.invalidRequest, "The entity appears more than once in the request.") }
        for (key, value) in try state.image.clientQuotas.changes(for: entity, operations: entry.operations) {
          changes += state.image.security.value.spellings.changes(entity, key, to: value)
        }
        errors.append(nil)
      } catch { errors.append(error) }
    }
    let decision = try state.securityDecision(applied.isEmpty ? changes : [], errors)
    return self.validateOnly ? Decision([], errors) : decision
  }
}
