import AccessControl
import Model

/// Deletes the ACLs that match any of the filters.
///
/// The receipt lists the deleted ACLs. A retry reports the same ones, and leaves alone those that were created since.
public struct DeleteAcls: RetriableRequest {
  /// The matches of each filter.
  public typealias Response = [Result<[AclBinding], ApiError>]

  /// Bounds the time that one request takes on the control thread.
  private static let examinedCountMax: Int = 1_000_000

  private let filters: [Result<AclFilter, ApiError>]

  /// A failure stands for a filter that could not be parsed.
  public init(_ filters: [Result<AclFilter, ApiError>]) { self.filters = filters }

  public func appliedItems(in response: Response) -> [RequestReceipt.Item] {
    response.enumerated().flatMap { index, result in
      ((try? result.get()) ?? []).map { RequestReceipt.Item(name: Self.receiptText($0), number: Int32(clamping: index)) }
    }
  }

  public func decide(on state: ControllerMachine, nextOffset: Offset, applied: [RequestReceipt.Item]) throws(ApiError) -> Decision<Response>
  {
    var matches = [[AclBinding]](repeating: [], count: self.filters.count)
    for item in applied where matches.indices.contains(Int(item.number)) {
      if let binding = Self.binding(fromReceipt: item.name) { matches[Int(item.number)].append(binding) }
    }
    var ids: Set<KafkaUUID> = []
    var changes: [SecurityChange] = []
    var (examinedCount, matchCount) = (0, 0)
    for case (let index, .success(let filter)) in self.filters.enumerated() where applied.isEmpty {
      if examinedCount > Self.examinedCountMax {
        throw ApiError(.invalidRequest, "The request has too many broad filters. Name a principal in each, or split the request.")
      }
      for entry in state.image.acls.matching(filter, examinedCount: &examinedCount) {
        matches[index].append(entry.binding)
        if ids.insert(entry.id).inserted { changes.append(.removeAcl(id: entry.id)) }
      }
      matchCount += matches[index].count
      if changes.count > BoundedRecords.countMax || matchCount > RequestReceipts.itemCountMax {
        throw ApiError(
          .invalidRequest, "The filters have more than \(BoundedRecords.countMax) matches. Delete the ACLs in several requests.")
      }
    }
    return try state.securityDecision(changes, zip(self.filters, matches).map { filter, found in filter.map { _ in found } })
  }

  /// Four codes and two byte counts, each followed by a space, and then the name, the principal and the host.
  private static func receiptText(_ binding: AclBinding) -> String {
    let (pattern, principal) = (binding.pattern, binding.principal.description)
    return "\(pattern.resourceType.rawValue) \(pattern.patternType.rawValue) \(binding.operation.rawValue) \(binding.permission.rawValue) "
      + "\(pattern.name.utf8.count) \(principal.utf8.count) \(pattern.name)\(principal)\(binding.host)"
  }

  private static func binding(fromReceipt receipt: String) -> AclBinding? {
    func text(_ bytes: ArraySlice<UInt8>) -> String { String(decoding: bytes, as: UTF8.self) }
    let fields = Array(receipt.utf8).split(separator: UInt8(ascii: " "), maxSplits: 6, omittingEmptySubsequences: false)
    let numbers = fields.dropLast().compactMap { UInt32(text($0)) }.map { Int($0) }
    guard numbers.count == 6 else { return nil }
    let (codes, rest) = (numbers.map { Int8(clamping: $0) }, fields[6].dropFirst(numbers[4]))
    return try? AclBinding(
      resourceType: codes[0], name: text(fields[6].prefix(numbers[4])), patternType: codes[1], principal: text(rest.prefix(numbers[5])),
      host: text(rest.dropFirst(numbers[5])), operation: codes[2], permission: codes[3])
  }
}
