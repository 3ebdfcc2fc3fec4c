import JSON

/// A named problem of a cluster, and what to do about it.
package struct Diagnosis: Equatable {
  /// The names appear in JSON and must not change.
  package enum Kind: String {
    case notRunning, unresponsive, noControllerContact, noPeerContact, notReachable, notReady, lateMetadata, outOfSync
    case diskFull, diskAlmostFull, directoryOffline, replicasOffline
    case slowDisk, slowNetwork, slowCPU, clockSkew, shareGroup
    case notVoter, singleVoter, configMismatch, configOverridden, replicationFactor, minInSyncReplicas, topicOverride, internalTopic
    case tieringFault, storeMismatch, uploadLag, unknownObjects, mirror, schemaRegistry, notInspected, floatingAddress, rack, selfRepair
  }

  package var kind: Kind
  /// The node at fault, if it is a single one.
  package var node: Int32?
  package var problem: String
  /// A shell command that fixes the problem.
  package var command: String?
  /// What to do where no command is enough.
  package var advice: String?

  package var lines: [String] {
    var lines = ["  " + self.problem]
    if let advice { lines.append("    next: " + advice) }
    if let command { lines.append("    fix: " + command) }
    return lines
  }

  /// The advice and the command in one line.
  package var remedy: String { [self.advice, self.command].compactMap { $0 }.joined(separator: ": ") }

  var json: JSONValue {
    .object([
      ("kind", .string(self.kind.rawValue)), ("node", ClusterText.json(self.node)), ("problem", .string(self.problem)),
      ("command", ClusterText.json(self.command)), ("advice", ClusterText.json(self.advice)),
    ])
  }
}
