/// What a share consumer reports about a record.
public enum AcknowledgeType: Int8, Sendable {
  /// The record was processed.
  case accept = 1
  /// The record is delivered again, unless it has reached the delivery limit.
  case release = 2
  /// The record cannot be processed, and is not delivered again.
  case reject = 3
  /// Processing continues: the lock starts over, and the record needs another acknowledgement. Needs ShareAcknowledge version 2.
  case renew = 4
}

/// The acknowledgement of consecutive offsets of one delivery.
struct ShareAcknowledgement: Sendable {
  let delivery: ShareDelivery
  let first: Int64
  let last: Int64
  /// Nil for a gap: offsets without a record.
  let type: AcknowledgeType?
  var attempts: Int = 0
}
