import AccessControl
import Testing

@Suite struct ProxyCheckTests {
  private let client: AclSubject = AclSubject(Principal(user: "alice"), host: "10.0.0.1")

  private func rule(_ user: String, _ host: String, _ operation: AclOperation, _ permission: AclPermission) -> AclBinding {
    AclBinding(pattern: AclPattern(.topic, "t"), principal: Principal(user: user), host: host, operation: operation, permission: permission)
  }

  @Test func anAllowedProxyNeverHasMoreRightsThanItsClient() {
    var rules: [AclBinding] = []
    for user in ["alice", "*"] {
      for host in ["*", "10.0.0.1", "10.0.0.2"] {
        for operation: AclOperation in [.read, .describe, .all] {
          rules += [self.rule(user, host, operation, .allow), self.rule(user, host, operation, .deny)]
        }
      }
    }
    let (authorizer, proxy) = (Authorizer(), AclSubject(self.client.principal, host: "10.0.0.2"))
    var bypassCount = 0
    for acls in rules.flatMap({ first in rules.map { AclIndex([first, $0]) } }) {
      let own = authorizer.authorizedOperations(self.client, .topic, "t", in: acls)
      guard authorizer.authorizedOperations(proxy, .topic, "t", in: acls) & ~own != 0 else { continue }
      bypassCount += 1
      #expect(!authorizer.allowsProxy(for: self.client, in: acls))
    }
    #expect(bypassCount > 100)
  }

  @Test func harmlessHostRulesAllowAProxy() {
    let acls = AclIndex([
      self.rule("alice", "10.0.0.1", .read, .allow), self.rule("alice", "10.0.0.2", .read, .allow),
      self.rule("*", "10.0.0.3", .all, .deny), self.rule("bob", "10.0.0.2", .all, .allow),
    ])
    #expect(Authorizer().allowsProxy(for: self.client, in: acls))
  }
}
