import Model

extension TopicConfig {
  /// How long a tiered topic keeps records on local disk; never longer than `retention`. Nil: for ever.
  public var localRetention: Duration? {
    guard self.localRetentionMsSetting >= 0 else { return self.retention }
    let own: Duration = .milliseconds(self.localRetentionMsSetting)
    return min(own, self.retention ?? own)
  }

  /// Never more than `retentionBytes`. Nil: no limit.
  public var localRetentionBytes: Int64? {
    self.localRetentionBytesSetting < 0 ? self.retentionBytes : min(self.localRetentionBytesSetting, self.retentionBytes ?? .max)
  }

  /// Checks a change from `old`. A conflict that a broker default has caused does not block other changes.
  func validateTiering(after old: TopicConfig) throws(ConfigError) {
    let key: String = Keys.topic.remoteStorageEnable.name
    if old.isTiered, !self.isTiered, !self.deletesRemoteOnDisable {
      throw ConfigError(
        key,
        "This change turns \(key) off, which deletes all records that are only in the object store. To delete them, also set "
          + "remote.log.delete.on.disable=true. To keep them, keep \(key)=true; remote.log.copy.disable=true stops the uploads.")
    }
    if self.restoreSource != nil, old.restoreSource == nil, !self.isTiered, !self.cleanupPolicy.contains(.compact) {
      throw ConfigError(key, "\(Keys.topic.remoteRestoreSource.name) needs \(key)=true, or a compacted topic.")
    }
    let known: [ConfigError] = old.tieringConflicts
    for conflict in self.tieringConflicts where !known.contains(conflict) { throw conflict }
  }

  private var tieringConflicts: [ConfigError] {
    guard self.isTiered else { return [] }
    var conflicts: [ConfigError] = self.cleanupPolicy.contains(.compact) ? [Self.tieredCompaction] : []
    func check(_ name: String, _ local: Int64, _ total: Int64) {
      if local == -2 || local == total { return }
      let other: String = "\(name.dropFirst("local.".count)) (\(total))"
      if total >= 0, local == -1 || local > total {
        conflicts.append(.invalid(name, String(local), "it must not \(local == -1 ? "be unlimited, which exceeds" : "exceed") \(other)"))
      } else if self.remoteCopyIsDisabled {
        conflicts.append(.invalid(name, String(local), "with remote.log.copy.disable=true, it must be -2 or equal \(other)"))
      }
    }
    check(Keys.topic.localRetentionBytes.name, self.localRetentionBytesSetting, self.retentionBytes ?? -1)
    // `wholeMilliseconds` saturates at 292 years, and Int64.max is a common retention.ms.
    let retentionMs: Int64 = self.retention.map { Int64(clamping: $0.attoseconds / 1_000_000_000_000_000) } ?? -1
    check(Keys.topic.localRetentionMs.name, self.localRetentionMsSetting, retentionMs)
    return conflicts
  }

  static var tieredCompaction: ConfigError {
    ConfigError(Keys.topic.cleanupPolicy.name, "A topic with remote.storage.enable=true cannot be compacted; set cleanup.policy=delete.")
  }
}

extension KeyType where Value == String? {
  /// `<store URL>/topics/<topic ID>`, normalized. Empty text is nil.
  static let restoreSource: Self = Self(.string) { definition, text throws(ConfigError) in
    if trimmed(text).isEmpty { return nil }
    let url: StoreURL
    do throws(StoreURL.Problem) { url = try StoreURL(text) } catch { throw .invalid(definition.name, "[hidden]", error.description) }
    let parts: [Substring] = url.path.split(separator: "/")
    guard parts.dropLast().last == "topics", let id = parts.last, KafkaUUID(String(id)) != nil else {
      throw .invalid(definition.name, url.description, "it must end in /topics/<topic ID>")
    }
    return url.description
  }
}
