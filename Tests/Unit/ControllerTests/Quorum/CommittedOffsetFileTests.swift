import Model
import Raft
import Testing

@testable import Controller

@Suite("The file with the committed metadata offset")
struct CommittedOffsetFileTests {
  private let old = LogEnd(term: Term(9), index: LogIndex(759))
  private let new = LogEnd(term: Term(9), index: LogIndex(762))

  @Test func aTornWriteGivesNoThirdValue() {
    let (before, after) = (CommittedOffsetFile.text(of: self.old), CommittedOffsetFile.text(of: self.new))
    let read = (0...after.count).map { CommittedOffsetFile.parse(String(after.prefix($0) + before.dropFirst($0))) }
    #expect(Set(read) == [self.old, nil, self.new])
  }

  @Test func aFileWithoutAChecksumIsRead() { #expect(CommittedOffsetFile.parse("00000000000000000759-0000000009\n") == self.old) }
}
