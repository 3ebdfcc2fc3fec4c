/// The broker and group keys that Kafka 4.3 and 4.4 added and that change nothing in Apus. Their topic keys are in `TopicKeys`.
enum NewerKafkaKeys {
  /// One line for each key: its name, its type, the Kafka that added it, `dynamic` or `static`, and its default if it has one.
  private typealias Table = (status: ConfigDefinition.Status, lines: String)

  private static let assignsAtOnce: ConfigDefinition.Status = .accepted("the group coordinator computes each assignment at once")

  static let brokerConfigs: [ConfigDefinition] = Self.definitions([
    (
      Self.assignsAtOnce,
      """
      group.consumer.assignment.interval.ms int 4.3 dynamic 1000
      group.consumer.assignor.offload.enable boolean 4.4 dynamic true
      group.consumer.max.assignment.interval.ms int 4.3 static 15000
      group.consumer.min.assignment.interval.ms int 4.3 static 0
      """
    ),
    (
      .noThreadPool,
      """
      group.coordinator.background.threads int 4.3 static 2
      """
    ),
    (
      .notInGroupCoordinator,
      """
      group.coordinator.cached.buffer.max.bytes int 4.3 dynamic 1048588
      group.streams.acceptable.recovery.lag long 4.4 static 10000
      group.streams.assignment.interval.ms int 4.3 dynamic 1000
      group.streams.assignor.offload.enable boolean 4.4 dynamic true
      group.streams.assignors list 4.4 static
      group.streams.max.assignment.interval.ms int 4.3 static 15000
      group.streams.max.warmup.replicas int 4.4 static 20
      group.streams.min.assignment.interval.ms int 4.3 static 0
      group.streams.min.task.offset.interval.ms int 4.4 static 15000
      group.streams.num.warmup.replicas int 4.4 static 2
      group.streams.rack.aware.assignment.tags list 4.4 static
      group.streams.task.offset.interval.ms int 4.4 static 60000
      group.streams.topology.description.plugin.class class 4.4 static
      """
    ),
    (
      .notInShareGroups,
      """
      group.share.assignment.interval.ms int 4.3 dynamic 1000
      group.share.assignor.offload.enable boolean 4.4 dynamic true
      group.share.max.assignment.interval.ms int 4.3 static 15000
      group.share.min.assignment.interval.ms int 4.3 static 0
      share.coordinator.cached.buffer.max.bytes int 4.3 dynamic 1048588
      """
    ),
    (
      .notInTiering,
      """
      follower.fetch.last.tiered.offset.enable boolean 4.3 dynamic false
      remote.log.index.file.cache.ttl.ms long 4.3 static 900000
      """
    ),
  ])

  /// Described only where they are set.
  static let groupConfigs: [ConfigDefinition] = Self.definitions(
    [
      (
        Self.assignsAtOnce,
        """
        consumer.assignment.interval.ms int 4.3 dynamic 1000
        consumer.assignor.offload.enable boolean 4.4 dynamic true
        share.assignment.interval.ms int 4.3 dynamic 1000
        share.assignor.offload.enable boolean 4.4 dynamic true
        """
      ),
      (
        .unsupported("Streams groups are not supported"),
        """
        streams.acceptable.recovery.lag long 4.4 dynamic 10000
        streams.assignment.interval.ms int 4.3 dynamic 1000
        streams.assignor.name string 4.4 dynamic
        streams.assignor.offload.enable boolean 4.4 dynamic true
        streams.num.warmup.replicas int 4.4 dynamic 2
        streams.rack.aware.assignment.tags list 4.4 dynamic
        streams.task.offset.interval.ms int 4.4 dynamic 60000
        """
      ),
    ], traits: [.unlisted])

  private static func definitions(_ tables: [Table], traits: [KeyTrait] = []) -> [ConfigDefinition] {
    tables.flatMap { table in
      table.lines.split(separator: "\n").map { line in
        let columns: [String] = line.split(separator: " ").map { String($0) }
        return ConfigDefinition(
          columns[0], acceptedType(columns[1]), columns.count > 4 ? columns[4] : nil,
          dynamic: columns[3] == "dynamic" ? .cluster : .readOnly, kafka: .since(columns[2]), status: table.status, traits: traits,
          table.status.note)
      }
    }
  }
}
