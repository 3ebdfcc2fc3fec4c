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
    table.add(
      names: [MetadataVersion.feature],
      .notSimulated("Every simulated cluster keeps the initial level. See Tests/Unit/MetadataTests/FeatureTests.swift."))
    table.add(
      names: [TransactionVersion.feature],
      .notSimulated("The producers use both protocols, but the level stays. See Tests/Differential/cases_cluster.py."))
    table.add(
      names: [GroupFeatures.consumer.name, GroupFeatures.share.name],
      .notSimulated("A lower level turns a protocol off in an adopted cluster. See Tests/Unit/MetadataTests/MigrationTests.swift."))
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

    table.add(names: ["cluster maintenance"], .step)
    table.add(
      names: ["cluster decommission"],
      .notSimulated("No simulated operator sends its tagged field. See Tests/Cluster/test_decommission.py."))
    table.add(
      names: ["storage give-up"], .notSimulated("It abandons records, which the checkers reject. See Tests/Cluster/test_mistakes.py."))
    table.add(
      names: ["cluster bucket discard"], .notSimulated("No simulated operator discards objects. See Tests/Recovery/test_bucket.py."))
    table.add(
      names: ["txn abort"],
      .notSimulated("Only coordinators write markers in the simulator. See Tests/Cluster/test_transaction_commands.py."))
    table.add(
      names: ["group reset-offsets"],
      .notSimulated("The checkers require that committed offsets never fall. See Tests/Cluster/test_groups.py."))
    table.add(names: ["mirror delete"], .notSimulated("No simulated operator deletes a mirror. See Tests/Mirrors/test_sites.py."))
    table.add(names: ["mirror recover"], .notSimulated("The command itself writes the records. See Tests/Recovery/test_saved_copy.py."))

    let offline: String = "The command changes a stopped node's files, and commands do not run in the simulator."
    table.add(names: ["quorum recover"], .notSimulated("\(offline) See Tests/Cluster/test_quorum_recovery.py."))
    table.add(names: ["storage restore"], .notSimulated("\(offline) See Tests/Cluster/test_strays.py."))
    table.add(names: ["storage detach"], .notSimulated("\(offline) See Tests/Cluster/test_mistakes.py."))
    table.add(names: ["log seal", "log compact"], .notSimulated("\(offline) See Tests/Clients/test_storage.py."))
    table.add(names: ["migrate export"], .notSimulated("\(offline) See Tests/Migration/test_export.py."))
    return table.rows
  }
}
