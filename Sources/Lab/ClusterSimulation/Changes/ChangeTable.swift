import ConfigCore
import Wire

/// Everything that an operator can change in a running cluster, and how the simulator varies it under faults.
///
/// `SettingVarier` draws its settings from this table. `ChangeTableTests` fails if a key, a feature or an API has no row.
enum ChangeTable {
  enum Row: Sendable {
    /// `SettingVarier` sets these values or levels, or deletes the override, under faults.
    case values([String])
    /// The same for another resource than the table's, in the runs that have it. Nil deletes the override.
    case valuesOn(Target, [String?])
    /// A step of `ChangeOperator` changes it, and `ChangeCheck` follows the change.
    case step
    /// Another part of the simulator varies it under faults: the text names the fault, condition or load.
    case elsewhere(String)
    /// Why it cannot affect records.
    case harmless(String)
    /// The command rewrites the files of a stopped node, so it cannot run in a cluster. This test runs it with real processes.
    case offline(test: String)
    /// It can affect records and the simulator does not vary it: the text says why, and which test covers it.
    case notSimulated(String)
  }

  enum Target: Sendable {
    /// One of the clients' topics under the `tiered-storage` condition.
    case tieredTopic
    /// Those of the `share-groups` condition. The group changes once it has a start offset in each partition.
    case shareGroup, deadLetterTopic
    /// The cluster defaults, in a run where only `HangingTransactions` has a transactional or an idempotent producer.
    case defaultsWithoutTransactions, defaultsWithoutIdempotence
  }

  /// `.values` are set only on the topic of `ChangeOperator`.
  static let topicKeys: [(name: String, row: Row)] = ChangeTable.makeTopicRows()
  /// Every dynamic broker key. `.values` are set as cluster defaults.
  static let brokerKeys: [(name: String, row: Row)] = ChangeTable.makeBrokerRows()
  /// Group, client metrics, quota and mirror keys. None is `.values` or `.step`.
  static let otherKeys: [(name: String, row: Row)] = ChangeTable.makeOtherRows()
  static let features: [(name: String, row: Row)] = ChangeTable.makeFeatureRows()
  /// Every API of the route table. None is `.values`.
  static let apis: [(key: ApiKey, row: Row)] = ChangeTable.makeApiRows()
  /// Operations without an API of their own: private tagged fields, the operations of AlterMirror, and offline commands.
  static let operations: [(name: String, row: Row)] = ChangeTable.makeOperationRows()

  /// The reason for a key that is stored but never read.
  static let noEffect: String = "Apus stores the value but does not use it."

  /// Collects rows in the order in which they are added.
  struct Builder {
    private(set) var rows: [(name: String, row: ChangeTable.Row)] = []

    mutating func add(_ keys: [any ConfigKey], _ row: ChangeTable.Row) {
      for key in keys { self.rows.append((name: key.name, row: row)) }
    }

    mutating func add(names: [String], _ row: ChangeTable.Row) {
      for name in names { self.rows.append((name: name, row: row)) }
    }
  }
}
