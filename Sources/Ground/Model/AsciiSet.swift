/// Characters of ASCII: names have no others.
struct AsciiSet: Sendable {
  private(set) var low: UInt64 = 0
  private(set) var high: UInt64 = 0

  static let digits = AsciiSet("0"..."9")
  static let spaces = AsciiSet("\t"..."\r", " "..." ")
  static let words = AsciiSet("0"..."9", "a"..."z", "A"..."Z", "_"..."_")
  static let all = AsciiSet().inverted

  init() {}
  init(_ character: Unicode.Scalar) { self.insert(character.value) }
  init(_ ranges: ClosedRange<Unicode.Scalar>...) {
    for range in ranges { for value in range.lowerBound.value...range.upperBound.value { self.insert(value) } }
  }
  private init(where isIn: (Unicode.Scalar.Properties) -> Bool) {
    for value in UInt32(0)..<128 where isIn(Unicode.Scalar(value)!.properties) { self.insert(value) }
  }

  func contains(_ character: UInt8) -> Bool {
    character < 64 ? self.low >> UInt64(character) & 1 == 1 : character < 128 && self.high >> UInt64(character - 64) & 1 == 1
  }
  var inverted: AsciiSet {
    var set = self
    (set.low, set.high) = (~self.low, ~self.high)
    return set
  }
  /// With each letter also the other one that differs from it in its case alone.
  var ignoringCase: AsciiSet {
    let letters: UInt64 = 0x07FF_FFFE
    var set = self
    set.high |= (self.high & letters) << 32 | self.high >> 32 & letters
    return set
  }
  mutating func insert(_ value: UInt32) {
    if value < 64 { self.low |= 1 << UInt64(value) } else if value < 128 { self.high |= 1 << UInt64(value - 64) }
  }
  mutating func formUnion(_ other: AsciiSet) {
    self.low |= other.low
    self.high |= other.high
  }

  /// `alpha` of `[[:alpha:]]`.
  init?(posixClass name: String) {
    switch name {
    case "alnum": self.init("0"..."9", "a"..."z", "A"..."Z")
    case "alpha": self.init("a"..."z", "A"..."Z")
    case "ascii": self = .all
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

  /// `Lu` of `\p{Lu}`: Unicode's general categories, and the one script that names are written in.
  init?(unicodeClass name: String) {
    func one(_ category: Unicode.GeneralCategory) -> AsciiSet { AsciiSet { $0.generalCategory == category } }
    func several(_ names: String...) -> AsciiSet {
      names.reduce(into: AsciiSet()) { $0.formUnion(AsciiSet(unicodeClass: $1)!) }
    }
    switch name {
    case "Any": self = .all
    case "L", "Latin": self = several("Lu", "Ll")
    case "Lu": self = one(.uppercaseLetter)
    case "Ll": self = one(.lowercaseLetter)
    case "N", "Nd": self = .digits
    case "P": self = several("Pc", "Pd", "Ps", "Pe", "Po")
    case "Pc": self = one(.connectorPunctuation)
    case "Pd": self = one(.dashPunctuation)
    case "Ps": self = one(.openPunctuation)
    case "Pe": self = one(.closePunctuation)
    case "Po": self = one(.otherPunctuation)
    case "S": self = several("Sm", "Sc", "Sk")
    case "Sm": self = one(.mathSymbol)
    case "Sc": self = one(.currencySymbol)
    case "Sk": self = one(.modifierSymbol)
    case "Z", "Zs": self = AsciiSet(" ")
    case "C", "Cc": self = one(.control)
    // ASCII has none of these.
    case "Lt", "Lm", "Lo", "M", "Mn", "Mc", "Me", "Nl", "No", "Pi", "Pf", "So", "Zl", "Zp", "Cf", "Co", "Cs": self.init()
    default: return nil
    }
  }
}
