import Base
import Testing

@Suite struct PatternMatcherTests {
  private static func search(_ pattern: String, in text: String, budget: Int = 5_000_000) throws(PatternError) -> Bool {
    var budget: Int = budget
    let matcher: PatternMatcher = try PatternMatcher(ecmaScript: pattern, budget: &budget)
    return try matcher.occurs(in: text, budget: &budget)
  }

  /// A pattern, a text that matches, and one that does not.
  static let names: [[String]] = [
    [".+", "facturación\n", ""], ["facturaci.n", "facturación", "facturacio\u{301}n"], ["[^a]", "😀", "a"], ["é", "é", "è"],
    [#"[é-\x{FC}]"#, "ñ", "ý"], [#"\W\D\S"#, "ééé", "aéé"], [#"\pL+"#, "ó注", "😀"], [#"[^\PL\p{Lu}]"#, "ó", "Ó"],
    [#"\p{Latin}"#, "ó", "я"], [#"\p{Nd}"#, "٣", "½"], ["(?i)ó[а-я]ς", "ÓЯσ", "OЯσ"], ["(?i)[^ó]", "o", "Ó"],
    ["[[:^ascii:]]", "é", "e"], [#"[^\x00-\x{10FFFE}]"#, "\u{10FFFF}", "a"], [#"(?i)\x{D800}|k"#, "K", "\u{212A}"],
  ]
  static let searches: [[String]] = [
    [#"^[^\W\d]\w*$"#, "_a1", "1a"], [#"[^\D]"#, "a1b", "ab"], [#"[^\S\n]"#, "a\u{A0}", "a\n"], [#"[^\s\S]|b"#, "ab", "a"],
    [#"[^\uDBFF\uDFFF]"#, "a", "\u{10FFFF}"], ["^.$", "😀", "\n"], [#"\ba\b"#, "éa", "ba"],
    [#"(?x) \A a + \z # one"#, "aa", "a a"], [#"(?P<n>a)(?i:b)c"#, "aBc", "aBC"], [#"^\p{Alnum}\p{IsHan}\pL$"#, "1注é", "é注é"],
    [#"^{[a-\d]}$"#, "{-}", "{b}"], ["^.{2,65535}$", "ab", "a"], [#"\cJ\0\x{E9}"#, "\n\0é", "cJ0"],
  ]

  @Test(arguments: Self.names) func re2MatchesWholeNames(row: [String]) throws {
    let matcher: PatternMatcher = try PatternMatcher(re2: row[0])
    #expect(matcher.matches(whole: row[1]))
    #expect(!matcher.matches(whole: row[2]))
  }

  @Test(arguments: Self.searches) func ecmaScriptSearches(row: [String]) throws {
    #expect(try Self.search(row[0], in: row[1]))
    #expect(try !Self.search(row[0], in: row[2]))
  }

  @Test func errorsNameTheirCause() {
    #expect(throws: PatternError.unsupported("backreferences are not supported")) { try Self.search(#"(a)\1"#, in: "") }
    #expect(throws: PatternError.unsupported("the property InGreek is not supported")) { try Self.search(#"\p{InGreek}"#, in: "") }
    #expect(throws: PatternError.malformed("a range is out of order")) { try Self.search("[b-a]", in: "") }
    #expect(throws: PatternError.overBudget) { try Self.search("a{100}", in: "", budget: 1_000) }
  }

  @Test func workIsLinearAndCounted() throws {
    let text: String = String(repeating: "a", count: 1_000)
    #expect(try !Self.search("(a*)*b", in: text, budget: 10_000))
    #expect(try !Self.search("(?=(a*)*(?<!(a*)*))", in: text, budget: 30_000))
    #expect(throws: PatternError.overBudget) { try Self.search("(a*)*b", in: text, budget: 3_000) }
  }

  @Test func noPatternTraps() {
    let words: String = #"""
      a é 😀 . ^ $ | * + ? ( ) (?: (?i) (?< > [ [^ ] - { } , {0} {2,} {1,3} {999999999} \ \W \D \S \w \d \s \b \Q \E \x \x00 \x{10FFFF} \#
      \x{D800} \u \uD800 \uDBFF\uDFFF \p \pL \P{Any} [: [:^ascii:] (?= (?<! (?x) # \p{Han} \p{ \u{ \c
      """#
    let pieces: [Substring] = words.split(separator: " ")
    var generator: SeededGenerator = SeededGenerator(seed: 1)
    var (compiled, searched): (Int, Int) = (0, 0)
    for round in 0..<10_000 {
      let body: String = (0...round % 7).map { _ in pieces[Int.random(in: pieces.indices, using: &generator)] }.joined()
      let pattern: String = round % 3 == 0 ? "[^\(body)]" : body
      if (try? PatternMatcher(re2: pattern).matches(whole: "é\0a\u{10FFFF}")) != nil { compiled += 1 }
      if (try? Self.search(pattern, in: "é\0a\u{10FFFF}")) != nil { searched += 1 }
    }
    #expect(compiled > 1_000)
    #expect(searched > 1_000)
  }
}
