/// The files that record whether Kafka or Apus may use a node's directories, and which of them ran last.
public enum MigrationFile {
  /// In each log directory that Kafka can still read. It holds the token of `lastRun`.
  public static let adopted: String = ".apus_adopted"
  /// Beside the metadata log; it holds a random token. Kafka removes `*.deleted` files at startup, before it writes any record.
  public static let lastRun: String = "apus-ran-last.deleted"
  /// Beside the metadata log. Kafka expects an offset in the name of a `*.cleaned` file, so it exits with this name in its error.
  public static let exportRequired: String = "run-apus-migrate-export-first.cleaned"
  /// Written by `kafka-storage.sh format`.
  public static let bootstrap: String = "bootstrap.checkpoint"
  /// Kafka's cache of the indexes of tiered segments.
  public static let remoteIndexCache: String = "remote-log-index-cache"

  /// Whether a file beside the metadata log is one of the markers, or its temporary file.
  public static func isMarker(_ name: String) -> Bool { name.hasPrefix(self.lastRun) || name == self.exportRequired }
}
