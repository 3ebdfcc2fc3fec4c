import AccessControl
import Model

/// What an API requires. The route enforces `checks` in order, and rejects the whole request at the first denial.
struct RoutePermission<Request>: Sendable {
  struct Check: Sendable {
    var operation: AclOperation
    /// An operation that is also sufficient.
    var alternative: AclOperation?
    var type: AclResourceType
    var name: @Sendable (Request) -> String
  }

  private var checks: [Check] = []
  /// What the handler enforces, because it depends on the request or denies only a part of it.
  private var handlerRule: String?

  static var open: Self { Self() }

  @_semantics("optimize.sil.specialize.generic.never") @inline(never)
  static func cluster(_ operation: AclOperation, or alternative: AclOperation? = nil) -> Self {
    Self(checks: [Check(operation: operation, alternative: alternative, type: .cluster) { _ in AclResourceType.clusterName }])
  }

  @_semantics("optimize.sil.specialize.generic.never") @inline(never)
  static func group(_ operation: AclOperation, _ id: @escaping @Sendable (Request) -> String, inHandler rule: String? = nil) -> Self {
    Self(checks: [Check(operation: operation, type: .group, name: id)], handlerRule: rule)
  }

  /// `WRITE` on the transactional ID, then `READ` on the group if there is one.
  @_semantics("optimize.sil.specialize.generic.never") @inline(never)
  static func transaction(
    id: @escaping @Sendable (Request) -> String, group: (@Sendable (Request) -> String)? = nil, inHandler rule: String? = nil
  ) -> Self {
    let groupChecks = group.map { [Check(operation: .read, type: .group, name: $0)] } ?? []
    return Self(checks: [Check(operation: .write, type: .transactionalID, name: id)] + groupChecks, handlerRule: rule)
  }

  static func inHandler(_ rule: String) -> Self { Self(handlerRule: rule) }

  /// The text for the table in `Docs/security/permissions.md`.
  @_semantics("optimize.sil.specialize.generic.never") @inline(never)
  func summary() -> String {
    var parts = self.checks.map { "\($0.operation.name)\($0.alternative.map { " or " + $0.name } ?? "") on the \($0.type.noun)" }
    if let rule = self.handlerRule { parts.append(rule) }
    return parts.isEmpty ? "None" : parts.joined(separator: "; ")
  }

  @_semantics("optimize.sil.specialize.generic.never") @inline(never)
  func denial(of request: Request, _ access: RequestAccess) -> ApiError? {
    for check in self.checks {
      let name = check.name(request)
      if let alternative = check.alternative, access.allows(alternative, check.type, name, logsDenial: false) { continue }
      if !access.allows(check.operation, check.type, name) { return access.error(denying: check.operation, check.type) }
    }
    return nil
  }
}
