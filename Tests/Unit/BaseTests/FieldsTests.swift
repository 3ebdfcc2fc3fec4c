import Base
import Testing

@Suite struct FieldsTests {
  @Test(arguments: ["", ",", "a", ",a,,bc,", "ä,日本,"], [true, false])
  func theyAreWhatSplitGives(text: String, omittingEmpty: Bool) {
    let expected = text.split(separator: "," as Character, omittingEmptySubsequences: omittingEmpty)
    #expect(text.fields(separatedBy: ",", omittingEmpty: omittingEmpty) == expected)
    #expect(("x," + text).dropFirst(2).fields(separatedBy: ",", omittingEmpty: omittingEmpty) == expected)
  }

  @Test func aSeparatorCountsAlsoWithinAGrapheme() {
    #expect("a\r\nb".fields(separatedBy: "\n").map { Array($0.utf8) } == [[0x61, 0x0D], [0x62]])
  }
}
