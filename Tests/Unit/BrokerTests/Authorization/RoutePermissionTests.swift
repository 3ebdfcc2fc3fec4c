import AccessControl
import Controller
import FoundationEssentials
import Metadata
import Model
import NIOCore
import Testing
import VirtualWorld
import Wire

@testable import Broker

@Suite struct RoutePermissionTests {
  private let routes: RouteTable = RouteTable()

  @Test(arguments: [ListenerRole.broker, .controller]) func aUserWithoutRightsLearnsAndChangesNothing(role: ListenerRole) throws {
    let world = try AuthorizedNode()
    let (samples, before) = (try world.samples(), try self.state(of: world.node))
    func frame(_ request: some ApiRequest, _ version: Int16) -> ByteBuffer { TestNode.frame(request, version: version) }
    for route in self.routes.served(on: role) {
      for version in route.versions {
        let label = "\(route.key.name) v\(version)"
        let matching = samples.filter { $0.key == route.key && $0.versions.contains(version) && $0.role ?? role == role }
        #expect(!matching.isEmpty, "\(label) needs a PermissionSample")
        for sample in matching {
          // Stays below the rate limit of the denial log.
          world.node.environment.advance(by: .milliseconds(20))
          let user = try world.user([], role: role)
          let errors = try world.errors(sample.request, version, from: user, clientID: "broker-2-handover")
          let expected = sample.error ?? sample.grants.first?.type.authorizationError
          #expect(Set(errors) == Set([expected].compactMap { $0 }), "\(label)")
          #expect((world.denials.last?.principal == user.context.principal) == !sample.grants.isEmpty, "\(label) in the denial log")
          let (request, response) = (frame(sample.request, version), try #require(try user.sink.bytes(0)))
          for name in [AuthorizedNode.topic, AuthorizedNode.group, AuthorizedNode.transaction, AuthorizedNode.record, "__consumer"] {
            #expect(!response.mentions(name) || request.mentions(name), "\(label) leaks \(name)")
          }
        }
      }
    }
    #expect(try self.state(of: world.node) == before)
  }

  /// The bounds of every log. Any change to topics, groups, transactions or the metadata moves one of them.
  private func state(of node: TestNode) throws -> [Int64] {
    var offsets = [node.broker.controller.image.offset.rawValue]
    for topic in [AuthorizedNode.topic, "__consumer_offsets", "__transaction_state"] {
      let data = try #require(try node.ask(fetchRequest(topic, from: 0), version: 12).onlyPartition)
      try #require(data.errorCode == .none)
      offsets += [data.logStartOffset, data.highWatermark]
    }
    return offsets
  }

  @Test func thePermissionsOfEachApiAreNecessaryAndSufficient() throws {
    let denials = Set([AclResourceType.topic, .group, .cluster, .transactionalID].map { $0.authorizationError })
    for (index, planned) in try AuthorizedNode().samples().enumerated() where !planned.grants.isEmpty {
      let world = try AuthorizedNode()
      let sample = try world.samples()[index]
      let role = sample.role ?? (self.routes[sample.key.rawValue]?.isServed(on: .broker) == true ? .broker : .controller)
      func errors(with grants: [Grant]) throws -> Set<ErrorCode> {
        Set(try world.errors(sample.request, sample.versions.upperBound, from: try world.user(grants, role: role)))
      }
      for (position, missing) in sample.grants.enumerated() {
        var grants = sample.grants
        grants.remove(at: position)
        // The weakest permission on the same resource is no substitute.
        if missing.operation != .describe { grants.append(Grant(operation: .describe, type: missing.type, name: missing.name)) }
        #expect(try errors(with: grants) == [sample.error ?? missing.type.authorizationError], "\(sample.key.name) without \(missing)")
      }
      #expect(try errors(with: sample.grants).isDisjoint(with: denials), "\(sample.key.name)")
    }
  }

  @Test func theDocumentedTableIsCurrent() throws {
    let path = "Docs/security/permissions.md"
    let page = try String(contentsOfFile: path, encoding: .utf8)
    let head = "| Key | API | Permission |\n|---|---|---|\n"
    let rows = (0...Int16.max).compactMap { self.routes[$0] }.map { "| \($0.key.rawValue) | \($0.key.name) | \($0.permission) |\n" }
    let expected = String(page[..<(try #require(page.firstRange(of: head)).upperBound)]) + rows.joined()
    if ProcessInfo.processInfo.environment["REWRITE"] == "1" { return try expected.write(toFile: path, atomically: true, encoding: .utf8) }
    #expect(page == expected, "Run this test with REWRITE=1 to update Docs/security/permissions.md")
  }
}
