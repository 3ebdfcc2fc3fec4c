/// Metadata strings of an offset commit that the group coordinator acts on.
public enum CommitMetadata {
  /// The metadata of a commit by `apus mirror resync`, which keeps the copy epoch.
  public static let resync: String = "rewound by apus mirror resync"
}
