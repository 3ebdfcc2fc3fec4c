extension Array {
  /// The first index whose element satisfies `predicate`, which must also hold for all later ones. `count` if there is none.
  @inlinable
  public func partitionPoint(where predicate: (Element) -> Bool) -> Int {
    var (low, high): (Int, Int) = (0, self.count)
    while low < high {
      let middle: Int = (low + high) / 2
      if predicate(self[middle]) { high = middle } else { low = middle + 1 }
    }
    return low
  }
}
