import Logging
import Model
import RemoteLog
import Tiering

/// The log lines of tiered storage.
enum TieringLog {
  static func record(_ event: TieringEvent, in log: Logger) {
    switch event {
    case .failed(let partition, let fault):
      var fields: Logger.Metadata = ["kind": "\(fault.kind.rawValue)", "reason": "\(fault.message)"]
      fields["partition"] = partition.map { "\($0)" }
      let canPass: Bool = fault.kind == .unavailable || fault.kind == .throttled || fault.kind == .conflict
      log.log(level: canPass ? .warning : .error, "tiered storage failed, retrying", metadata: fields)
    case .recovered: log.info("the object store works again")
    case .diverged(let partition, let offsets, let url):
      log.warning(
        "the new leader lacks uploaded records; their objects are not served, and stay until retention ends",
        metadata: ["partition": "\(partition)", "from": "\(offsets.lowerBound)", "end": "\(offsets.upperBound)", "url": "\(url)"])
    case .resumed(let partition, let offsets):
      log.info(
        "the log continues after its records in the object store",
        metadata: ["partition": "\(partition)", "start": "\(offsets.lowerBound)", "end": "\(offsets.upperBound)"])
    case .manifestRebuilt(let partition):
      log.warning("a missing or outdated manifest was rebuilt from the objects", metadata: ["partition": "\(partition)"])
    case .topicPurged(let topic, let count):
      log.info("objects of a deleted topic removed", metadata: ["topicId": "\(topic)", "objects": "\(count)"])
    }
  }
}
