import Model

/// Keeps the source's producer IDs apart from this cluster's. Kafka and earlier releases give out the same ones everywhere.
///
/// The mask is the same in both directions. After a reversal, a producer's markers therefore match the records that it wrote here.
public struct ProducerIDMask: Sendable, Hashable {
  private let bits: Int64

  public init(_ cluster: String, _ other: String, mutant: MirrorMutant? = nil) {
    // FNV-1a. Stored records depend on it.
    func hash(_ id: String) -> UInt64 { id.utf8.reduce(0xCBF2_9CE4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 } }
    let bits: Int64 = Int64((hash(cluster) ^ hash(other)) & 0x3FFF_FF00_0000_0000)
    self.bits = mutant.is(.keepsSourceProducerIDs) ? 0 : bits == 0 ? 1 << 62 : bits
  }

  public func apply(to id: ProducerID) -> ProducerID { id.rawValue < 0 ? id : ProducerID(id.rawValue ^ self.bits) }
}
