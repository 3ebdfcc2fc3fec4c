/// The keys for the audit log. None is dynamic, so no client can turn the log off.
public final class AuditKeys: KeyGroup {
  public let enable: BrokerKey<Bool> = .init(
    "audit.log.enable", .boolean, "false", kafka: .lacks,
    "Whether the node writes a JSON line for each login and each administrative change. Read them with apus audit.")
  public let topicsEnable: BrokerKey<Bool> = .init(
    "audit.log.topic.access.enable", .boolean, "false", kafka: .lacks,
    "Whether the audit log also records the topics that each connection reads and writes.")
  public let directory: BrokerKey<String> = .init(
    "audit.log.dir", .string, nil, kafka: .lacks,
    "The directory of this node's audit files. Defaults to metadata.log.dir, or else to the first log directory.")
  public let fileBytes: BrokerKey<Int> = .init(
    "audit.log.file.bytes", .int, "8388608", .range(4096...67_108_864), kafka: .lacks, "The size at which an audit file is rotated.")
  public let fileCount: BrokerKey<Int> = .init(
    "audit.log.file.count", .int, "4", .range(2...50), kafka: .lacks, "The number of files kept for each of the six kinds of audit line.")
}
