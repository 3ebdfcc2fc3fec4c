import ConfigCore

/// A connection to a floating address.
public struct AcceptedConnection: Hashable, Sendable {
  public let client: IPAddress
  public let clientPort: UInt16
  public let listenerPort: UInt16

  public init(client: IPAddress, clientPort: UInt16, listenerPort: UInt16) {
    (self.client, self.clientPort, self.listenerPort) = (client, clientPort, listenerPort)
  }
}

/// The open connections to a broker's floating address, or an heir's copy of them. Heirs fetch only the pages that have changed.
public struct ConnectionList: Sendable {
  /// The connections that are copied together.
  public struct Page: Sendable {
    public let index: Int
    public fileprivate(set) var version: Int64
    public fileprivate(set) var connections: [AcceptedConnection]

    public init(index: Int, version: Int64, connections: [AcceptedConnection]) {
      (self.index, self.version, self.connections) = (index, version, connections)
    }
  }

  public static let countMax: Int = 100_000
  private static let pageSize: Int = 100

  /// Of the latest change.
  public private(set) var version: Int64 = 0
  private var pages: [Page] = []
  /// The indexes of the pages that have room.
  private var open: [Int] = []
  private var places: [UInt64: (page: Int, connection: AcceptedConnection)] = [:]

  public init() {}

  public var connections: [AcceptedConnection] { self.pages.flatMap { $0.connections } }

  public func pages(after version: Int64) -> [Page] { version == self.version ? [] : self.pages.filter { $0.version > version } }

  /// False if the list is full.
  public mutating func add(_ connection: AcceptedConnection, id: UInt64) -> Bool {
    guard self.places.count < Self.countMax else { return false }
    if self.open.isEmpty { self.open = [self.pages.count] }
    let index: Int = self.open[self.open.count - 1]
    self.grow(to: index)
    self.version += 1
    self.pages[index].connections.append(connection)
    (self.pages[index].version, self.places[id]) = (self.version, (index, connection))
    if self.pages[index].connections.count == Self.pageSize { self.open.removeLast() }
    return true
  }

  public mutating func remove(id: UInt64) {
    guard let (index, connection) = self.places.removeValue(forKey: id),
      let place = self.pages[index].connections.firstIndex(of: connection)
    else { return }
    if self.pages[index].connections.count == Self.pageSize { self.open.append(index) }
    self.version += 1
    self.pages[index].connections.remove(at: place)
    self.pages[index].version = self.version
  }

  /// Updates a copy.
  public mutating func apply(_ pages: [Page]) {
    for page in pages where (0..<Self.countMax / Self.pageSize).contains(page.index) && page.connections.count <= Self.pageSize {
      self.grow(to: page.index)
      (self.pages[page.index], self.version) = (page, max(self.version, page.version))
    }
  }

  private mutating func grow(to index: Int) {
    while self.pages.count <= index { self.pages.append(Page(index: self.pages.count, version: 0, connections: [])) }
  }
}
