import AccessControl
import ConfigCore
import Model
import Testing

@testable import Metadata

@Suite struct MirrorScopeTests {
  static func copiesAcl(onTopicIn state: MirroredTopic.State, mutant: ControllerMutant? = nil) throws -> Bool {
    var harness = MachineHarness()
    let (id, configs): (KafkaUUID, ConfigValues) = (
      KafkaUUID(high: 7, low: 7), ["bootstrap.servers": "a:1", "topics": ".*", "sync.acls": "true"]
    )
    let link = MirrorLink(id: id, name: "m", sourceClusterID: "source", configs: configs, credentials: [])
    var topic = MirroredTopic(topicID: id, linkID: link.id, sourceTopicID: .zero)
    topic.state = state
    harness.commit([.topic(name: "t", id: id), .mirror(.link(link)), .mirror(.topic(topic))])
    let acl = try AclBinding(resourceType: 2, name: "t", patternType: 3, principal: "User:a", host: "*", operation: 4, permission: 3)
    return MirrorScope(link, try MirrorSettings(configs), harness.image, mutant: mutant).follows(acl.pattern)
  }

  @Test(arguments: [MirroredTopic.State.copying, .promoting, .promoted]) func aclsFollowUntilThePromotion(state: MirroredTopic.State) throws
  {
    #expect(try Self.copiesAcl(onTopicIn: state) == (state == .copying))
  }
}
