import ConfigCore
import Metadata
import Model
import Wire

/// The overrides that keep the cluster defaults of `ChangeOperator` away from the topics of other checkers.
enum TopicPins {
  private static let cleanElections: (name: String, value: String) = (Keys.topic.uncleanLeaderElectionEnable.name, "false")
  private static let all: [(name: String, value: String)] = [
    (Keys.topic.cleanupPolicy.name, "delete"), (Keys.topic.retentionMs.name, "-1"), (Keys.topic.retentionBytes.name, "-1"),
    (Keys.topic.compressionType.name, "producer"), (Keys.topic.messageTimestampType.name, "CreateTime"),
    (Keys.topic.messageTimestampAfterMaxMs.name, "\(Int64.max)"), Self.cleanElections,
  ]

  /// For a topic that is created during the faults.
  static var configs: [CreateTopicsRequest.CreatableTopicConfig] { Self.all.map { .init(name: $0.name, value: $0.value) } }

  /// The pins that each topic lacks. The offsets topic inherits everything but unclean elections.
  static func missing(in image: MetadataImage, _ plan: SimulationPlan) -> [(topic: String, pins: [(name: String, value: String)])] {
    let wanted: [(topic: String, pins: [(name: String, value: String)])] =
      plan.clientTopics.map { ($0.name, Self.all) } + [(InternalTopic.offsets.rawValue, [Self.cleanElections])]
    return wanted.compactMap { topic, pins in
      let lacking: [(name: String, value: String)] = pins.filter { image.configs(of: .topic(topic))[$0.name] == nil }
      return lacking.isEmpty ? nil : (topic, lacking)
    }
  }
}
