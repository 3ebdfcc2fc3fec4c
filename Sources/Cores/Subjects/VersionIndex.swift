import Base

/// Finds versions by one of their properties. They are sorted by ID and key, so the order of the log does not show.
struct VersionIndex<Property: Hashable & Sendable> {
  typealias Entry = (id: Int, key: VersionKey)

  private var entries: [Property: [Entry]] = [:]

  var properties: some Collection<Property> { self.entries.keys }

  subscript(property: Property) -> [Entry] { self.entries[property] ?? [] }

  mutating func set(_ version: SchemaVersion, under property: Property, isPresent: Bool) {
    let entry: Entry = (version.id, version.key)
    var list: [Entry] = self.entries.removeValue(forKey: property) ?? []
    let index: Int = list.partitionPoint { $0 >= entry }
    let wasPresent: Bool = index < list.count && list[index] == entry
    if isPresent, !wasPresent { list.insert(entry, at: index) }
    if wasPresent, !isPresent { list.remove(at: index) }
    if !list.isEmpty { self.entries[property] = list }
  }
}
