import AccessControl
import Testing

@Suite struct AuthorizerTests {
  private let alice: AclSubject = AclSubject(Principal(user: "alice"), host: "10.0.0.1")

  private func allow(_ operation: AclOperation, _ name: String, _ type: AclPatternType = .literal, host: String = "*") -> AclBinding {
    AclBinding(
      pattern: AclPattern(.topic, name, type), principal: self.alice.principal, host: host, operation: operation, permission: .allow)
  }

  @Test func codesAndNamesAreKafkas() {
    #expect([AclOperation.all, .describe, .idempotentWrite, .twoPhaseCommit].map(\.rawValue) == [2, 8, 12, 15])
    #expect([AclResourceType.topic, .group, .cluster, .transactionalID, .user].map(\.rawValue) == [2, 3, 4, 5, 7])
    for name in ["DescribeConfigs", "describe-configs", "DESCRIBE_CONFIGS"] { #expect(AclOperation(name: name) == .describeConfigs) }
    #expect(AclOperation(name: "any") == nil)
  }

  @Test func onlySuperUsersPassBeforeTheAclsAreLoaded() {
    let open = Authorizer(allowsEveryoneIfNoAclFound: true)
    #expect(open.authorize(self.alice, .read, .topic, "t", in: nil) == .notLoaded)
    #expect(!open.authorizeByResourceType(self.alice, .write, .topic, in: nil))
    #expect(Authorizer(superUsers: [self.alice.principal]).authorize(self.alice, .read, .topic, "t", in: nil) == .superUser)
  }

  @Test func theMostSpecificRuleIsNamed() {
    let rules = [self.allow(.read, "orders"), self.allow(.read, "or", .prefixed), self.allow(.read, "*")]
    for (name, rule) in zip(["orders", "order", "other"], rules) {
      #expect(Authorizer().authorize(self.alice, .read, .topic, name, in: AclIndex(rules)) == .rule(rule))
    }
  }

  @Test func authorizedOperationsIncludeImpliedOnes() {
    let cases: [(AclOperation, Int32)] = [(.create, 0x20), (.delete, 0x140), (.alter, 0x180), (.alterConfigs, 0xC00), (.all, 0xDF8)]
    for (operation, bits) in cases {
      #expect(Authorizer().authorizedOperations(self.alice, .topic, "t", in: AclIndex([self.allow(operation, "t")])) == bits)
    }
  }

  @Test(arguments: [
    ("0:0:0:0:0:0:0:1", "::1", true), ("FE80::A", "fe80::a%eth0", true), ("10.0.0.1", "::ffff:10.0.0.1", true), ("::1", "::2", false),
    ("localhost", "127.0.0.1", false), (":", "::", false), ("10.0.0.1", "", false),
  ])
  func hostsAreComparedAsAddresses(rule: String, client: String, isAllowed: Bool) {
    let acls = AclIndex([self.allow(.read, "t", host: rule)])
    #expect(Authorizer().authorize(AclSubject(self.alice.principal, host: client), .read, .topic, "t", in: acls).isAllowed == isAllowed)
  }

  @Test func filters() {
    let rules = [self.allow(.read, "*"), self.allow(.read, "a", .prefixed), self.allow(.write, "ab"), self.allow(.all, "ab", .prefixed)]
    let cases: [(AclFilter, [Int])] = [
      (AclFilter(), [0, 1, 2, 3]), (AclFilter(name: "ab"), [2, 3]), (AclFilter(name: "ab", patternMatch: .literal), [2]),
      (AclFilter(name: "abc", patternMatch: .match), [0, 1, 3]), (AclFilter(patternMatch: .prefixed), [1, 3]),
      (AclFilter(operation: .all), [3]), (AclFilter(principal: "User:*"), []), (AclFilter(principal: "alice"), []),
      (AclFilter(host: "10.0.0.1"), []), (AclFilter(permission: .deny), []), (AclFilter(resourceType: .group), []),
    ]
    for (filter, expected) in cases { #expect(AclIndex(rules).matching(filter).map(\.binding) == expected.map { rules[$0] }, "\(filter)") }
  }
}
