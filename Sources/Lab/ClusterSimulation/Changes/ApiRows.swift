import Wire

extension ChangeTable {
  static func makeApiRows() -> [(key: ApiKey, row: Row)] {
    var rows: [(key: ApiKey, row: Row)] = []
    func add(_ keys: [ApiKey], _ row: Row) {
      for key in keys { rows.append((key: key, row: row)) }
    }

    add([.incrementalAlterConfigs, .updateFeatures, .alterPartitionReassignments, .electLeaders, .unregisterBroker], .step)
    add([.createTopics, .deleteTopics, .deleteRecords, .alterConfigs], .step)

    add([.produce, .fetch, .listOffsets, .metadata, .initProducerId], .elsewhere("The clients' producers and consumers send it."))
    let groups: Row = .elsewhere("The group members of the `groups`, `migration` and `mixed` loads send it.")
    add([.findCoordinator, .joinGroup, .syncGroup, .heartbeat, .leaveGroup, .consumerGroupHeartbeat, .offsetCommit, .offsetFetch], groups)
    add(
      [.addPartitionsToTxn, .addOffsetsToTxn, .txnOffsetCommit, .endTxn, .writeTxnMarkers],
      .elsewhere("The producers and coordinators of the `transactions` and `mixed` loads send it."))
    add([.createPartitions], .elsewhere("The `topics` fault and the `recovery` load add partitions."))
    add([.addRaftVoter, .removeRaftVoter, .updateRaftVoter], .elsewhere("The `voters` fault changes a dynamic quorum."))
    add([.alterReplicaLogDirs, .assignReplicasToDirs], .elsewhere("The `log-dirs` condition moves replicas."))
    add(
      [.createAcls, .deleteAcls, .alterClientQuotas, .alterUserScramCredentials],
      .elsewhere("The `security` condition changes ACLs, quotas and users."))
    add([.createDelegationToken, .renewDelegationToken, .expireDelegationToken], .elsewhere("The `tokens` condition sends it."))
    add([.getTelemetrySubscriptions, .pushTelemetry], .elsewhere("The `telemetry` condition sends it."))
    add(
      [.shareGroupHeartbeat, .shareFetch, .initializeShareGroupState, .readShareGroupState, .writeShareGroupState],
      .elsewhere("The workers of the `share-groups` condition and their brokers send it."))
    add([.alterShareGroupOffsets], .elsewhere("`OffsetChanger` and the `recovery` load set the offsets of share groups."))
    add([.alterMirror], .elsewhere("The `mirror` condition and the `recovery` load send it. `operations` lists its operations."))
    let nodes: Row = .elsewhere("The nodes send it to each other under all faults.")
    add([.vote, .beginQuorumEpoch, .endQuorumEpoch, .fetchSnapshot, .envelope, .controllerRegistration], nodes)
    add([.brokerRegistration, .brokerHeartbeat, .alterPartition, .allocateProducerIds, .getReplicaLogInfo], nodes)

    let reads: Row = .harmless("It only reads.")
    add([.apiVersions, .describeCluster, .describeQuorum, .describeTopicPartitions, .offsetForLeaderEpoch], reads)
    add([.describeConfigs, .listConfigResources, .describeLogDirs, .listPartitionReassignments], reads)
    add([.describeGroups, .listGroups, .consumerGroupDescribe, .describeProducers, .describeTransactions, .listTransactions], reads)
    add([.shareGroupDescribe, .describeShareGroupOffsets, .readShareGroupStateSummary, .describeMirrors, .verifyMirror], reads)
    add([.describeAcls, .describeClientQuotas, .describeUserScramCredentials, .describeDelegationToken], reads)
    add([.saslHandshake, .saslAuthenticate], .harmless("It only authenticates a connection."))
    add([.unregisterController], .harmless("It only removes a registration. The voters stay the same."))

    add(
      [.deleteGroups, .offsetDelete, .deleteShareGroupOffsets, .deleteShareGroupState],
      .elsewhere("`OffsetChanger` deletes the offsets of its own groups."))
    add([.shareAcknowledge], .elsewhere("The workers of the `share-groups` condition send it under the `changes` condition."))
    return rows
  }
}
