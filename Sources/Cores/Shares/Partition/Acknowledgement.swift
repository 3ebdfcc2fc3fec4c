import Model

/// What a member reports about consecutive records that it holds.
public struct Acknowledgement: Equatable, Sendable {
  public enum Kind: Int8, Sendable {
    /// The offset has no record.
    case gap = 0
    case accept, release, reject, renew
  }

  public var range: Range<Offset>
  public var kind: Kind

  public init(_ range: Range<Offset>, _ kind: Kind) { (self.range, self.kind) = (range, kind) }

  /// A partition has fewer records in flight, unless it has a huge batch.
  private static let countMax: Int = 100_000

  /// Checks a request's batches for one partition. Each has one type for all of its offsets, or one for each.
  public static func parse(_ batches: [(first: Int64, last: Int64, types: [Int8])], mayRenew: Bool) throws(ApiError) -> [Acknowledgement] {
    var result: [Acknowledgement] = []
    var previous: Int64 = -1
    for (first, last, types) in batches {
      func invalid(_ reason: String) -> ApiError { ApiError(.invalidRequest, "The acknowledgement of \(first) to \(last) \(reason).") }
      guard let range = Range<Offset>(first: first, last: last) else { throw invalid("is not a range of offsets") }
      if first < previous { throw invalid("overlaps or precedes the one before") }
      guard types.count == 1 || Int64(types.count) == range.length else { throw invalid("has \(types.count) types") }
      for (index, type) in types.enumerated() {
        guard let kind = Kind(rawValue: type) else { throw invalid("has the unknown type \(type)") }
        if kind == .renew, !mayRenew { throw invalid("renews a lock without IsRenewAck") }
        let offset: Offset = range.lowerBound + Int64(index)
        let start: Offset = index > 0 && result.last?.kind == kind ? result.removeLast().range.lowerBound : offset
        result.append(Acknowledgement(start..<(types.count == 1 ? range.upperBound : offset + 1), kind))
        if result.count > Self.countMax { throw invalid("exceeds the limit of \(Self.countMax) ranges") }
      }
      previous = last
    }
    return result
  }
}
