import KafkaClient

/// Reports the share groups that cannot make progress without an operator.
enum ShareGroupCheck {
  /// Stops at the first request that fails, so that it waits for at most one timeout.
  static func all(_ configuration: ClientConfiguration) async -> [Finding] {
    let admin: KafkaAdmin = KafkaAdmin(configuration)
    var findings: [Finding] = []
    do throws(KafkaError) {
      for group in try await admin.listGroups() where group.type == "share" {
        let offsets: [TopicPartition: SharePartitionOffsets] = try await admin.shareGroups.offsets(group.name)
        guard let first = offsets.keys.filter({ offsets[$0]?.problem != nil }).min(), let problem = offsets[first]?.problem else {
          continue
        }
        findings.append(.bad("share group", "\(group.name) on \(first): \(problem)", fix: "see `apus group describe`"))
      }
    } catch {
      if !error.isAuthorizationFailure { findings.append(.doubtful("share groups", "not checked: \(error)", fix: "see `apus group list`")) }
    }
    await admin.close()
    return findings
  }
}
