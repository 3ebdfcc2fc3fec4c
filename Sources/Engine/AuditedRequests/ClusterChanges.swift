import ConfigCore
import Mirrors
import Model
import Wire

extension UpdateFeaturesRequest: AuditedRequest {
  public func describe(_ response: UpdateFeaturesResponse, to changes: inout ChangeList) {
    if self.validateOnly { return }
    for update in self.featureUpdates {
      changes.ask("feature", update.feature, ["level=\(update.maxVersionLevel)"])
      if response.results.isEmpty { changes.add("feature", update.feature, response.errorCode) }
    }
    for result in response.results { changes.add("feature", result.feature, result.errorCode) }
  }
}

extension UnregisterBrokerRequest: AuditedRequest {
  public func describe(_ response: UnregisterBrokerResponse, to changes: inout ChangeList) {
    changes.add("broker", "\(self.brokerId)", response.errorCode)
  }
}

extension UnregisterControllerRequest: AuditedRequest {
  public func describe(_ response: UnregisterControllerResponse, to changes: inout ChangeList) {
    changes.add("controller", "\(self.controllerId)", response.errorCode)
  }
}

extension AddRaftVoterRequest: AuditedRequest {
  public func describe(_ response: AddRaftVoterResponse, to changes: inout ChangeList) {
    changes.add("controller", "\(self.voterId)", response.errorCode)
  }
}

extension RemoveRaftVoterRequest: AuditedRequest {
  public func describe(_ response: RemoveRaftVoterResponse, to changes: inout ChangeList) {
    changes.add("controller", "\(self.voterId)", response.errorCode)
  }
}

extension AlterMirrorRequest: AuditedRequest {
  public func describe(_ response: AlterMirrorResponse, to changes: inout ChangeList) {
    guard let operation = MirrorOperation(rawValue: self.operation) else { return changes.add("mirror", self.name, response.errorCode) }
    if [.preview, .reportCopying, .reportPromoting, .reportCaughtUp].contains(operation) { return }
    var details: [String] = ["\(operation)"]
    for config in self.configs {
      details.append((config.value == nil ? "delete " : "") + ConfigText.mirrorSetting(config.name, config.value))
    }
    if operation == .alter, self.configs.count == 1, let config = self.configs.first, config.name == MirrorSettings.Key.paused.rawValue {
      if config.value == nil { details = ["resume"] } else if config.value == "true" { details = ["pause"] }
    }
    if self.credentials != nil { details.append("credentials") }
    if self.topics.isEmpty { changes.add("mirror", self.name, response.errorCode, details) }
    for (index, topic) in self.topics.enumerated() {
      let isRejected: Bool = response.errorCode == .none && response.topicErrors.dropFirst(index).first?.isEmpty == false
      let name: String = changes.topicName(topic.topicId) ?? topic.name
      changes.add(
        "mirror", self.name, isRejected ? .invalidRequest : response.errorCode, (index == 0 ? details : [details[0]]) + ["topic=\(name)"])
    }
  }
}
