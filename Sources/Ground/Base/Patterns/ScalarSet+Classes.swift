/// The named classes. As in RE2, only those of `\p` reach beyond ASCII.
extension ScalarSet {
  static let digits: ScalarSet = ScalarSet("0"..."9")
  static let spaces: ScalarSet = ScalarSet("\t"..."\r", " "..." ")
  static let words: ScalarSet = ScalarSet("0"..."9", "a"..."z", "A"..."Z", "_"..."_")
  static let lineBreaks: ScalarSet = ScalarSet(ranges: [10...10, 13...13, 0x2028...0x2029])
  static let all: ScalarSet = ScalarSet(ranges: [0...ScalarSet.valueMax])

  /// The Latin script of Unicode 14.0.0. The standard library has no public script property.
  private static let latin: Ranges = [
    0x41...0x5A, 0x61...0x7A, 0xAA...0xAA, 0xBA...0xBA, 0xC0...0xD6, 0xD8...0xF6, 0xF8...0x2B8, 0x2E0...0x2E4, 0x1D00...0x1D25,
    0x1D2C...0x1D5C, 0x1D62...0x1D65, 0x1D6B...0x1D77, 0x1D79...0x1DBE, 0x1E00...0x1EFF, 0x2071...0x2071, 0x207F...0x207F, 0x2090...0x209C,
    0x212A...0x212B, 0x2132...0x2132, 0x214E...0x214E, 0x2160...0x2188, 0x2C60...0x2C7F, 0xA722...0xA787, 0xA78B...0xA7CA, 0xA7D0...0xA7D1,
    0xA7D3...0xA7D3, 0xA7D5...0xA7D9, 0xA7F2...0xA7FF, 0xAB30...0xAB5A, 0xAB5C...0xAB64, 0xAB66...0xAB69, 0xFB00...0xFB06, 0xFF21...0xFF3A,
    0xFF41...0xFF5A, 0x10780...0x10785, 0x10787...0x107B0, 0x107B2...0x107BA, 0x1DF00...0x1DF1E,
  ]
  private static let categoryNames: [(name: String, category: Unicode.GeneralCategory)] = [
    ("Lu", .uppercaseLetter), ("Ll", .lowercaseLetter), ("Lt", .titlecaseLetter), ("Lm", .modifierLetter), ("Lo", .otherLetter),
    ("Mn", .nonspacingMark), ("Mc", .spacingMark), ("Me", .enclosingMark), ("Nd", .decimalNumber), ("Nl", .letterNumber),
    ("No", .otherNumber), ("Pc", .connectorPunctuation), ("Pd", .dashPunctuation), ("Ps", .openPunctuation), ("Pe", .closePunctuation),
    ("Pi", .initialPunctuation), ("Pf", .finalPunctuation), ("Po", .otherPunctuation), ("Sm", .mathSymbol), ("Sc", .currencySymbol),
    ("Sk", .modifierSymbol), ("So", .otherSymbol), ("Zs", .spaceSeparator), ("Zl", .lineSeparator), ("Zp", .paragraphSeparator),
    ("Cc", .control), ("Cf", .format), ("Cs", .surrogate), ("Co", .privateUse),
  ]

  /// The scalar's bit in `categories`. Unassigned scalars have the highest.
  static func category(of scalar: Unicode.Scalar) -> UInt32 {
    let category: Unicode.GeneralCategory = scalar.properties.generalCategory
    return 1 << UInt32(Self.categoryNames.firstIndex { $0.category == category } ?? 31)
  }

  /// `alpha` of `[[:alpha:]]`.
  init?(posixClass name: String) {
    switch name {
    case "alnum": self.init("0"..."9", "a"..."z", "A"..."Z")
    case "alpha": self.init("a"..."z", "A"..."Z")
    case "ascii": self.init("\0"..."\u{7F}")
    case "blank": self.init(" "..." ", "\t"..."\t")
    case "cntrl": self.init("\0"..."\u{1F}", "\u{7F}"..."\u{7F}")
    case "digit": self = .digits
    case "graph": self.init("!"..."~")
    case "lower": self.init("a"..."z")
    case "print": self.init(" "..."~")
    case "punct": self.init("!"..."/", ":"..."@", "["..."`", "{"..."~")
    case "space": self = .spaces
    case "upper": self.init("A"..."Z")
    case "word": self = .words
    case "xdigit": self.init("0"..."9", "a"..."f", "A"..."F")
    default: return nil
    }
  }

  /// `Lu` of `\p{Lu}`: a general category, or the Latin script.
  init?(unicodeClass name: String) {
    switch name {
    case "Any": self = .all
    case "Latin": self.init(ranges: Self.latin)
    default:
      var categories: UInt32 = 0
      for (index, entry) in Self.categoryNames.enumerated() where entry.name.hasPrefix(name) { categories |= 1 << UInt32(index) }
      guard !name.isEmpty, categories != 0 else { return nil }
      self.init(ranges: [], categories: categories)
    }
  }
}
