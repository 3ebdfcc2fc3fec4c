extension Authorizer {
  /// Whether a proxy, such as the console, can act for `subject` without bypassing an ACL that names a host.
  ///
  /// Brokers see the proxy's address, which is unknown here. So this is true only if no address has a right that the subject's own lacks.
  public func allowsProxy(for subject: AclSubject, in acls: AclIndex) -> Bool {
    if self.isSuperUser(subject.principal) { return true }
    let bindings = [subject.principal.description, "User:*"].flatMap { acls.matching(AclFilter(principal: $0)) }.map { $0.binding }
    func applies(_ binding: AclBinding) -> Bool { binding.host == "*" || AclSubject.normalized(binding.host) == subject.host }
    var granted: [AclPattern: [AclOperation]] = [:]
    for binding in bindings where binding.permission == .allow && applies(binding) {
      granted[binding.pattern, default: []].append(binding.operation)
    }
    return bindings.allSatisfy { binding in
      if binding.permission == .deny { return binding.host == "*" || !applies(binding) }
      return granted[binding.pattern]?.contains { $0 == binding.operation || $0 == .all } ?? false
    }
  }
}
