extension Sequence {
  /// The elements in order, equal ones as they stood: what `sorted(by:)` gives.
  ///
  /// It compiles faster, because the standard library's sort is specialized again for each caller.
  ///
  /// - Parameter areInOrder: whether the first comes before the second; false for equal ones.
  public func ordered(by areInOrder: (Element, Element) -> Bool) -> [Element] {
    let elements = Array(self)
    if elements.count < 2 { return elements }
    return orderedPlaces(count: elements.count) { areInOrder(elements[$0], elements[$1]) }.map { elements[$0] }
  }
}

extension Sequence where Element: Comparable {
  /// The elements in ascending order: see `ordered(by:)`.
  public func ordered() -> [Element] { self.ordered { $0 < $1 } }
}

/// The numbers below `count` in order. Not generic, so that it is compiled once, and not with each of its callers.
@inline(never) public func orderedPlaces(count: Int, by areInOrder: (Int, Int) -> Bool) -> [Int] { (0..<count).sorted(by: areInOrder) }
