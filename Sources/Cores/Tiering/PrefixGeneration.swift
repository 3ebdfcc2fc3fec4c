/// A cluster that starts from old disks has lower leader epochs than the store. Its claim of the prefix therefore begins a generation, and
/// the epochs of earlier generations fence nobody.
public enum PrefixGeneration {
  /// The generation while that claim is outstanding.
  public static let unclaimed: Int64 = .max
}
