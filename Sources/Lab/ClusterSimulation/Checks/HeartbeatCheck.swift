import Model
import Wire

/// Checks that a lost heartbeat response costs a KIP-848 member neither its epoch nor its assignment. It follows one member ID.
struct HeartbeatCheck: Sendable {
  /// A request may still arrive after later ones, with partitions that are out of date. The coordinator cannot tell.
  private var mayReportLate: Bool = false
  /// The last response was dropped, and had other partitions than the member owns.
  private var hasMissedAssignment: Bool = false

  mutating func noteUnanswered(listedPartitions: Bool) {
    if listedPartitions { self.mayReportLate = true }
    self.hasMissedAssignment = false
  }

  mutating func noteDropped(isChanged: Bool) { self.hasMissedAssignment = isChanged }

  /// What is wrong with the response. A member whose session has expired gets `UNKNOWN_MEMBER_ID`, so a fenced one was alive.
  mutating func check(_ response: ConsumerGroupHeartbeatResponse) -> String? {
    defer { self.hasMissedAssignment = false }
    if self.mayReportLate { return nil }
    if response.errorCode == .fencedMemberEpoch { return "was fenced: \(response.errorMessage ?? "")" }
    guard response.errorCode == .none, self.hasMissedAssignment, response.assignment == nil else { return nil }
    return "did not receive its assignment again after a lost response"
  }
}
