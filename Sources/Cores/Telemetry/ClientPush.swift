import Protobuf

/// The gauges and sums of an OpenTelemetry `MetricsData` message. The field numbers are those of its `metrics.proto`.
public struct ClientPush: Sendable {
  public typealias Malformed = ProtobufReader.Malformed

  /// For the points with attributes, and again for those without.
  static let pointCountMax: Int = 500
  static let textByteCountMax: Int = 255

  /// One for each series, in order.
  public private(set) var points: [ClientPoint] = []
  public private(set) var droppedCount: Int = 0
  private var attributedCount: Int = 0

  init(points: [ClientPoint]) { self.points = ClientPoint.merged(points) }

  public init(_ message: [UInt8]) throws(Malformed) {
    var resources: ProtobufReader = ProtobufReader(message[...])
    while var scopes = try resources.next(1).map(ProtobufReader.init) {
      while var metrics = try scopes.next(2).map(ProtobufReader.init) {
        while let metric = try metrics.next(2) { try self.add(metric: metric) }
      }
    }
    self.points = ClientPoint.merged(self.points)
  }

  private mutating func add(metric: ArraySlice<UInt8>) throws(Malformed) {
    var (fields, series, data): (ProtobufReader, ClientSeries, ArraySlice<UInt8>) = (ProtobufReader(metric), ClientSeries(""), [])
    while let field = try fields.next() {
      switch field {
      case (1, .bytes(let name)):
        series.name = Self.text(name.dropFirst(name.starts(with: ClientSeries.namePrefix.utf8) ? ClientSeries.namePrefix.utf8.count : 0))
      case (5, .bytes(let gauge)): (data, series.isCounter) = (gauge, false)
      case (7, .bytes(let sum)): (data, series.isCounter) = (sum, try Self.hasDeltas(sum))
      default: break
      }
    }
    var points: ProtobufReader = ProtobufReader(data)
    while let point = try points.next(1) { try self.add(point: point, of: series) }
  }

  /// The broker asks for deltas. A sum that is cumulative all the same is kept like a gauge.
  private static func hasDeltas(_ sum: ArraySlice<UInt8>) throws(Malformed) -> Bool {
    var fields: ProtobufReader = ProtobufReader(sum)
    while let field = try fields.next() { if field == (2, .varint(1)) { return true } }
    return false
  }

  private mutating func add(point message: ArraySlice<UInt8>, of series: ClientSeries) throws(Malformed) {
    var (fields, point): (ProtobufReader, ClientPoint) = (ProtobufReader(message), ClientPoint(series, .nan))
    while let field = try fields.next() {
      switch field {
      case (4, .fixed64(let bits)): point.value = Double(bitPattern: bits)
      case (6, .fixed64(let bits)): point.value = Double(Int64(bitPattern: bits))
      case (7, .bytes(let pair)): try Self.set(attribute: pair, of: &point.series)
      default: break
      }
    }
    // Java sends NaN for an average without samples. The upper limit keeps all sums finite.
    guard point.value.magnitude < 1e30, !series.isCounter || point.value >= 0 else { return }
    // librdkafka sends 0 instead, which would lower the mean of the busy instances.
    if point.value == 0, series.name.hasSuffix(".latency.avg") || series.name.hasSuffix(".latency.max") { return }
    guard (point.series.hasAttributes ? self.attributedCount : self.points.count - self.attributedCount) < Self.pointCountMax else {
      self.droppedCount += 1
      return
    }
    if point.series.hasAttributes { self.attributedCount += 1 }
    self.points.append(point)
  }

  private static func set(attribute pair: ArraySlice<UInt8>, of series: inout ClientSeries) throws(Malformed) {
    var (keys, values): (ProtobufReader, ProtobufReader) = (ProtobufReader(pair), ProtobufReader(pair))
    guard let key = try keys.next(1), var any = try values.next(2).map(ProtobufReader.init) else { return }
    let value: String
    switch try any.next() {
    case (1, .bytes(let text))?: value = Self.text(text)
    case (3, .varint(let number))?: value = String(Int64(bitPattern: number))
    default: return
    }
    switch Self.text(key) {
    case "topic": series.topic = value
    case "partition": series.partition = value
    // Java writes `node-1`.
    case "node_id", "node.id": series.node = String(value.dropFirst(value.hasPrefix("node-") ? 5 : 0))
    default: break
    }
  }

  /// A client's text, cut to the length that the broker keeps.
  public static func text(_ bytes: some Collection<UInt8>) -> String {
    String(decoding: bytes.prefix(Self.textByteCountMax), as: UTF8.self)
  }
}
