import Metadata
import Model

extension ChangeTable {
  static func makeFeatureRows() -> [(name: String, row: Row)] {
    var table = Builder()
    table.add(names: [EligibleLeaderReplicasVersion.feature], .step)
    table.add(names: [KRaftVersion.feature], .elsewhere("The `upgrade` fault raises it."))
    table.add(names: [MigrationVersion.feature], .elsewhere("The `adopted` condition finalizes the migration in even-numbered seeds."))
    table.add(
      names: [MirrorVersion.feature, RacksVersion.feature, SecurityVersion.feature, TieringVersion.feature, "apus.schemas.version"],
      .harmless("The first use of the feature raises it, and it never falls. It only restricts which nodes may register."))
    table.add(names: ["streams.version"], .harmless("Apus keeps the level, but does not serve the protocol."))
    // The controller rejects the downgrades that would cross 30, 32 or 33.
    table.add(names: [MetadataVersion.feature], .values(["23", "27", "29", "30", "31", "32", "33"]))
    table.add(names: [TransactionVersion.feature, GroupFeatures.share.name], .values(["0", "1", "2"]))
    table.add(
      names: [GroupFeatures.consumer.name],
      .harmless("Only an adopted cluster can change it. Level 0 rejects the protocol's requests, and deletes nothing."))
    return table.rows
  }

  static func makeOperationRows() -> [(name: String, row: Row)] {
    var table = Builder()
    table.add(
      names: ["mirror create", "mirror alter", "mirror pause", "mirror resume", "mirror promote", "mirror reverse", "mirror resync"],
      .elsewhere("The `mirror` condition and the `recovery` load send the command's requests."))
    table.add(names: ["cluster restore", "cluster bucket claim"], .elsewhere("The `recovery` load sends the command's requests."))
    table.add(names: ["migrate finalize"], .elsewhere("The `adopted` condition sends the command's request."))
    table.add(names: ["log levels"], .harmless("They only change what a node logs."))

    table.add(names: ["cluster maintenance", "cluster decommission", "storage give-up"], .step)
    table.add(names: ["cluster bucket discard"], .elsewhere("`SettingVarier` names live topics, whose objects must stay."))
    table.add(names: ["txn abort"], .elsewhere("`HangingTransactions` sends its markers, and `SimWriter` its InitProducerId."))
    table.add(names: ["group reset-offsets"], .elsewhere("`OffsetChanger` sends the command's requests."))
    table.add(names: ["mirror delete"], .elsewhere("`MirrorChangeDrill` sends the command's request."))
    table.add(names: ["mirror recover"], .notSimulated("The command itself writes the records. See Tests/Recovery/test_saved_copy.py."))

    table.add(names: ["quorum recover"], .offline(test: "Tests/Cluster/test_quorum_recovery.py"))
    table.add(names: ["storage restore"], .offline(test: "Tests/Cluster/test_strays.py"))
    table.add(names: ["storage detach"], .offline(test: "Tests/Cluster/test_mistakes.py"))
    table.add(names: ["log seal", "log compact"], .offline(test: "Tests/Clients/test_storage.py"))
    table.add(names: ["migrate export"], .offline(test: "Tests/Migration/test_export.py"))
    return table.rows
  }
}
