/// How much the clients of a run do. The raw values are the names that the command line takes.
public enum ClientLoad: String, Sendable, Hashable, CaseIterable {
  /// They write all the time, and try again soon.
  case busy
  /// Each seed has its own measure, from `busy` to a record every few seconds. A run costs a third of the time, since most of it goes into
  /// records: more clusters and more troubles are seen in an hour, with fewer records each.
  case varied
  /// As `varied`, and consumer groups of both protocols besides.
  case groups
  /// As `varied`, and a consumer group whose members change between the protocols.
  case migration
  /// As `varied`, and applications besides that write in transactions.
  case transactions
  /// As `varied`, and groups (as in `groups` or in `migration`) and transactions besides: all that clients can do. Each seed decides how
  /// often.
  case mixed
  /// One application that outlives its clusters: see `RecoveryDrill`.
  case recovery
}
