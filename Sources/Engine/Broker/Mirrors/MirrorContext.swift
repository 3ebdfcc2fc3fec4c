import ConfigCore
import Environment
import Metadata
import Model
import Wire

/// What the mirrors of a broker use of it.
struct MirrorContext: Sendable {
  let node: NodeContext
  let cache: MetadataCache
  let controller: ControllerClient
  let groups: GroupCoordinators
  let topicCreator: TopicCreator
  let shareStates: ShareStateClient
  let peers: BrokerClient

  init(
    node: NodeContext, cache: MetadataCache, controller: ControllerClient, groups: GroupCoordinators,
    topicCreator: TopicCreator, shareStates: ShareStateClient
  ) {
    self.shareStates = shareStates
    (self.node, self.cache, self.controller, self.groups, self.topicCreator) = (node, cache, controller, groups, topicCreator)
    self.peers = BrokerClient("mirrors", node: node)
  }

  var image: MetadataImage { self.cache.catalog.image }

  func partition(_ key: TopicIDPartition) -> Partition? { try? self.cache.catalog.partition(.id(key.topicID), key.partition).get() }

  /// The names of those of the source's configs that would delete records which the topic here keeps.
  func shortening(_ topic: String, _ configs: ConfigValues) -> [String] {
    self.cache.catalog.topic(.name(topic)).map { CarriedConfigs.shortening($0.config, with: configs) } ?? []
  }

  /// `done` gets the errors, on any thread.
  func askController(_ request: AlterMirrorRequest, _ done: @escaping @Sendable ([String]) -> Void) {
    self.controller.askController(request, timeout: .seconds(10)) {
      $0.errorCode == .notController
    } answer: { result in
      switch result {
      case .failure(let error): done(["The controller did not respond: \(error)"])
      case .success(let response) where response.errorCode != .none: done([response.errorMessage ?? "\(response.errorCode)"])
      case .success(let response):
        let subjects: [String] =
          request.topics.map { "Topic \($0.name)" } + request.settings.map { ClientSetting(path: $0.path)?.description ?? "" }
        done(zip(subjects, response.topicErrors).filter { !$1.isEmpty }.map { "\($0): \($1)" })
      }
    }
  }
}
