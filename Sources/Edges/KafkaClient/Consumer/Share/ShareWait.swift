/// The state of a share consumer's poll that has no records yet.
package struct ShareWait: Sendable {
  package let duration: Duration
  /// The assigned partitions without a leader, or without a connection to it.
  package let disconnected: [TopicPartition]
}
