import Logging
import Model

/// The log lines of mirrors.
enum MirrorLog {
  static func record(_ mirror: String, _ partition: TopicPartition?, problem: String?, in log: Logger) {
    var fields: Logger.Metadata = ["mirror": "\(mirror)"]
    (fields["partition"], fields["reason"]) = (partition.map { "\($0)" }, problem.map { "\($0)" })
    switch (partition, problem) {
    case (nil, _): log.warning("mirror has a problem", metadata: fields)
    case (_, nil): log.info("mirror copies the partition again", metadata: fields)
    default: log.error("mirror stopped copying the partition", metadata: fields)
    }
  }
}
