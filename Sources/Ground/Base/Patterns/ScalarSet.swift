/// The Unicode scalars that one step of a pattern accepts: ranges, whole general categories, and other properties.
struct ScalarSet: Sendable {
  typealias Ranges = [ClosedRange<UInt32>]

  /// A scalar of the text. Its properties are looked up once for all sets.
  struct Candidate {
    let value: UInt32
    var category: UInt32 = 0
    var otherCases: [(value: UInt32, category: UInt32)] = []

    init(_ scalar: Unicode.Scalar, withProperties: Bool) {
      self.value = scalar.value
      guard withProperties else { return }
      self.category = ScalarSet.category(of: scalar)
      self.otherCases = ScalarSet.otherCases(of: scalar).map { ($0.value, ScalarSet.category(of: $0)) }
    }
  }

  static let valueMax: UInt32 = 0x10_FFFF

  /// Ascending, with a gap between any two.
  private(set) var ranges: Ranges = []
  /// One bit for each general category.
  private(set) var categories: UInt32 = 0
  var properties: [UnicodeProperty] = []
  private var ignoresCase: Bool = false
  /// Applies last, so that `(?i)[^a]` rejects `A`.
  var isNegated: Bool = false

  /// The ranges may overlap, and come in any order.
  init(ranges: Ranges, categories: UInt32 = 0) {
    self.categories = categories
    for range in ranges.sorted(by: { $0.lowerBound < $1.lowerBound }) {
      if let last = self.ranges.last, range.lowerBound <= last.upperBound + 1 {
        self.ranges[self.ranges.count - 1] = last.lowerBound...max(last.upperBound, range.upperBound)
      } else {
        self.ranges.append(range)
      }
    }
  }

  init(_ scalar: Unicode.Scalar) { self.ranges = [scalar.value...scalar.value] }
  init(_ ranges: ClosedRange<Unicode.Scalar>...) { self.init(ranges: ranges.map { $0.lowerBound.value...$0.upperBound.value }) }

  var needsProperties: Bool { self.ignoresCase || self.categories != 0 }

  /// The union of sets that are not negated.
  init(_ parts: [ScalarSet]) {
    self.init(ranges: parts.flatMap { $0.ranges }, categories: parts.reduce(0) { $0 | $1.categories })
    self.properties = parts.flatMap { $0.properties }
  }

  /// The complement of a set that has only ranges, only categories, or one property. Other sets need `isNegated`.
  var inverted: ScalarSet {
    if !self.properties.isEmpty {
      var set: ScalarSet = self
      set.properties[0].isWanted.toggle()
      return set
    }
    if self.categories != 0 { return ScalarSet(ranges: [], categories: ~self.categories) }
    var (gaps, next): (Ranges, UInt32) = ([], 0)
    for range in self.ranges {
      if range.lowerBound > next { gaps.append(next...range.lowerBound - 1) }
      next = range.upperBound + 1
    }
    if next <= Self.valueMax { gaps.append(next...Self.valueMax) }
    return ScalarSet(ranges: gaps)
  }

  var ignoringCase: ScalarSet {
    // No case mapping leads to a letter such as the final sigma, so a literal also needs its own mappings.
    var ranges: Ranges = self.ranges
    for range in self.ranges where range.count == 1 {
      for other in Unicode.Scalar(range.lowerBound).map(Self.otherCases) ?? [] { ranges.append(other.value...other.value) }
    }
    var set: ScalarSet = ScalarSet(ranges: ranges, categories: self.categories)
    (set.ignoresCase, set.properties) = (true, self.properties)
    return set
  }

  func contains(_ candidate: Candidate) -> Bool {
    func has(_ value: UInt32, _ category: UInt32) -> Bool {
      self.categories & category != 0 || self.hasInRanges(value) || self.properties.contains { $0.holds(for: value) }
    }
    if has(candidate.value, candidate.category) { return !self.isNegated }
    return (self.ignoresCase && candidate.otherCases.contains { has($0.value, $0.category) }) != self.isNegated
  }

  func hasInRanges(_ value: UInt32) -> Bool {
    var (low, high): (Int, Int) = (0, self.ranges.count)
    while low < high {
      let middle: Int = (low + high) / 2
      if self.ranges[middle].contains(value) { return true }
      if value < self.ranges[middle].lowerBound { high = middle } else { low = middle + 1 }
    }
    return false
  }

  /// Only mappings to one scalar count. None leads into ASCII: the Kelvin sign does not select a topic named `k`.
  private static func otherCases(of scalar: Unicode.Scalar) -> [Unicode.Scalar] {
    if scalar.isASCII { return (0x61...0x7A).contains(scalar.value | 0x20) ? [Unicode.Scalar(UInt8(scalar.value ^ 0x20))] : [] }
    let upper: String = scalar.properties.uppercaseMapping
    let mappings: [String] = [upper, upper.lowercased(), scalar.properties.lowercaseMapping]
    return mappings.compactMap { $0.unicodeScalars.count == 1 ? $0.unicodeScalars.first : nil }.filter { $0 != scalar && !$0.isASCII }
  }
}
