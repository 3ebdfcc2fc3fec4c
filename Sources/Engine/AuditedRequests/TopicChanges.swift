import Model
import Wire

extension CreateTopicsRequest: AuditedRequest {
  public func describe(_ response: CreateTopicsResponse, to changes: inout ChangeList) {
    if self.validateOnly { return }
    for topic in self.topics {
      var details: [String] = []
      if topic.numPartitions != -1 { details.append("partitions=\(topic.numPartitions)") }
      if topic.replicationFactor != -1 { details.append("replicationFactor=\(topic.replicationFactor)") }
      changes.ask("topic", topic.name, details + topic.configs.map { ConfigText.setting(ConfigText.topic, $0.name, $0.value) })
    }
    for topic in response.topics {
      changes.add("topic", topic.name, topic.errorCode, topic.topicId == .zero ? [] : ["id=\(topic.topicId)"])
    }
  }
}

extension DeleteTopicsRequest: AuditedRequest {
  public func describe(_ response: DeleteTopicsResponse, to changes: inout ChangeList) {
    for topic in response.responses {
      let name: String = topic.name ?? changes.topicName(topic.topicId) ?? ""
      changes.add("topic", name, topic.errorCode, topic.topicId == .zero ? [] : ["id=\(topic.topicId)"])
    }
  }
}

extension CreatePartitionsRequest: AuditedRequest {
  public func describe(_ response: CreatePartitionsResponse, to changes: inout ChangeList) {
    if self.validateOnly { return }
    for topic in self.topics { changes.ask("topic", topic.name, ["partitions=\(topic.count)"]) }
    for topic in response.results { changes.add("topic", topic.name, topic.errorCode) }
  }
}

extension DeleteRecordsRequest: AuditedRequest {
  public func describe(_ response: DeleteRecordsResponse, to changes: inout ChangeList) {
    for topic in self.topics {
      for each in topic.partitions {
        changes.ask(topic.name, partition: each.partitionIndex, each.offset == -1 ? "all" : "before=\(each.offset)")
      }
    }
    for topic in response.topics {
      for each in topic.partitions { changes.add(topic.name, partition: each.partitionIndex, each.errorCode) }
    }
  }
}

extension AlterReplicaLogDirsRequest: AuditedRequest {
  public func describe(_ response: AlterReplicaLogDirsResponse, to changes: inout ChangeList) {
    for directory in self.dirs {
      let detail: String = "\(self.giveUp ? "giveUp" : "directory")=\(directory.path)"
      for topic in directory.topics { for index in topic.partitions { changes.ask(topic.name, partition: index, detail) } }
    }
    for topic in response.results {
      for each in topic.partitions { changes.add(topic.topicName, partition: each.partitionIndex, each.errorCode) }
    }
  }
}

extension ElectLeadersRequest: AuditedRequest {
  public func describe(_ response: ElectLeadersResponse, to changes: inout ChangeList) {
    if self.electionType == 1 { changes.operation = "ElectUncleanLeaders" }
    for topic in response.replicaElectionResults {
      for each in topic.partitionResult { changes.add(topic.topic, partition: each.partitionId, each.errorCode) }
    }
    guard changes.events.isEmpty else { return }
    for topic in self.topicPartitions ?? [] { changes.add("topic", topic.topic, response.errorCode) }
    if self.topicPartitions == nil { changes.add("cluster", "", response.errorCode) }
  }
}

extension AlterPartitionReassignmentsRequest: AuditedRequest {
  public func describe(_ response: AlterPartitionReassignmentsResponse, to changes: inout ChangeList) {
    for topic in self.topics {
      for each in topic.partitions {
        changes.ask(topic.name, partition: each.partitionIndex, each.replicas.map { "replicas=\($0)" } ?? "cancel")
        if response.responses.isEmpty { changes.add(topic.name, partition: each.partitionIndex, response.errorCode) }
      }
    }
    for topic in response.responses {
      for each in topic.partitions { changes.add(topic.name, partition: each.partitionIndex, each.errorCode) }
    }
    changes.operation = self.inMaintenance ? "StartMaintenance" : "EndMaintenance"
    if self.maintenanceBrokerId >= 0 { changes.add("broker", "\(self.maintenanceBrokerId)", response.errorCode) }
    changes.operation = self.decommissioning ? "StartDecommission" : "CancelDecommission"
    if self.decommissionBrokerId >= 0 { changes.add("broker", "\(self.decommissionBrokerId)", response.errorCode) }
  }
}

extension WriteTxnMarkersRequest: AuditedRequest {
  public func describe(_ response: WriteTxnMarkersResponse, to changes: inout ChangeList) {
    for marker in self.markers {
      let detail: String = "\(marker.transactionResult ? "commit" : "abort") producer=\(marker.producerId)"
      for topic in marker.topics { for index in topic.partitionIndexes { changes.ask(topic.name, partition: index, detail) } }
    }
    for marker in response.markers {
      for topic in marker.topics {
        for each in topic.partitions { changes.add(topic.name, partition: each.partitionIndex, each.errorCode) }
      }
    }
  }
}

extension InitProducerIdRequest: AuditedRequest {
  /// An administrator aborts a transaction by taking over its ID, as a new producer would.
  public func describe(_ response: InitProducerIdResponse, to changes: inout ChangeList) {
    if let id = self.transactionalId { changes.add("transactional_id", id, response.errorCode) }
  }
}
