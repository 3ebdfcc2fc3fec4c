/// Whether and where a key can be changed while the node runs (KIP-226).
public enum DynamicScope: Sendable, Hashable {
  case readOnly
  /// For the cluster or for one broker. Also the scope of every topic and group key.
  case cluster
  /// A limit for the cluster, a broker or a listener.
  case listenerLimit
  /// A limit per client address, for the cluster or a broker.
  case addressLimit
  /// Part of a key store or trust store. Needs a broker ID and the listener prefix.
  case listenerStore
  /// Read when a listener opens. Needs a broker ID.
  case listenerSetup
}

/// Whether Kafka has a key. An adopted cluster stores a dynamic key only if every Kafka that can run the cluster has it.
public enum KafkaSupport: Sendable, Hashable {
  case has
  case lacks
  /// Only from this version, which is newer than the oldest that Apus supports. `MetadataVersion.first` must know it.
  case since(String)
}

/// A rule that applies to some keys. The traits of a topic key also apply to the broker key that it declares.
public enum KeyTrait: Sendable, Hashable {
  /// Takes effect after `listener.name.<listener>.`.
  case perListener
  /// The same, and also after `listener.name.<listener>.<mechanism>.`.
  case perMechanism
  /// A topic or group key that is described only where it is set.
  case unlisted

  /// An empty value turns the feature off, instead of restoring the default.
  case emptyMeansNone
  /// An enumeration that Kafka reads in any letter case.
  case ignoresCase
  /// A config provider's reference must not resolve to nothing, which would turn a protection off.
  case rejectsEmptyReference
  /// Kafka's range is wider, and the nearest value in Apus's range behaves much the same.
  case clampedToRange
  /// Kafka's range is wider, but the nearest value would leave the node unusable.
  case defaultIfOutOfRange
  /// Kafka takes any text for it in a file.
  case defaultIfInvalid

  /// A dynamic value is at least 1, and one change can at most halve or double it.
  case threadCount
  /// Dynamic in Kafka, but Apus uses only the static value.
  case staticValueOnly
  /// A value in the file has no effect.
  case dynamicValueOnly
  /// A new cluster stores the value in the file. After that, topics inherit only the stored one.
  case initialValueOnly
  /// It cannot be set dynamically for one broker.
  case sameOnAllBrokers
  /// Only the controller's value counts.
  case controllerOnly
  /// A durability setting that the active controller takes from its own configuration, and reports.
  case controllerDurability

  /// Any value but the default protects something, so a misspelling of the key stops the start.
  case protectsNode
  /// The same, on a node with a secured listener.
  case protectsListeners
  /// The same, for this value alone.
  case safeValue(String)
  /// A number of replicas. A misspelling that asks for more stops the start.
  case replicaCount

  /// Kafka's brokers cannot load a smaller dynamic value.
  case kafkaMinimum(Int64)
  /// Stored keys with this prefix count as Apus's own, even if this version does not know them.
  case reservesPrefix(String)
}
