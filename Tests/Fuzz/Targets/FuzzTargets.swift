import Base
import Compression
import JSON
import Mirroring
import Mirrors
import Model
import NIOCore
import Records
import Schemas
import TLS
import Telemetry
import Wire

/// What the fuzzer attacks. Each takes any bytes and must neither trap nor hang; where something decodes, encoding it and
/// decoding that again must give the same value.
public enum FuzzTarget: String, CaseIterable, Sendable {
  /// A connection's stream: frames, request headers, requests, in chunks as a socket gives them.
  case stream
  /// One message: the first two bytes choose which and in which version.
  case message
  /// The record data of a Produce request, as the broker checks it.
  case produce
  /// The record data of a Fetch answer, as a client walks it and as a mirror compares it.
  case fetched
  /// One value of the metadata log.
  case metadata
  /// The frames of a connection that has not logged in.
  case login
  /// One SASL message, at each step of each mechanism, on the server and on the client.
  case sasl
  /// A JAAS line or file, or JVM options.
  case jaas
  /// A key set, a token, a token's claims or a token endpoint's response.
  case oauth
  /// A PEM, JKS or PKCS12 store, or principal mapping rules.
  case keystore
  /// A properties file of a node or a client, with config providers and initial users.
  case config
  /// The metrics of a PushTelemetry request.
  case telemetry
  /// A record's value, as a search for a JSON field scans it.
  case field
  /// Two schemas, a JSON value and a record, separated by `~`.
  case avro, proto, jsonschema
  /// Requests to the schema registry and records of its topic, one in each line.
  case rest
  /// A regular expression and a text, separated by `~`, in both dialects.
  case pattern
  /// A JSON text: as such, as a line for `apus produce --json`, and as a reassignment file.
  case json
  /// Words of a command line or of the environment: times, sizes, addresses, formats and rules.
  case argument
  /// A CSV file, client properties, an AWS profile, a flight recording, an XML response or the input of `apus produce`.
  case text
  /// The files of a log directory, whose log is opened and read.
  case logdir
  /// A manifest in an object store.
  case bucket

  public func run(_ bytes: UnsafeRawBufferPointer) {
    switch self {
    case .stream: Self.stream(bytes)
    case .message: Self.message(bytes)
    case .produce: Self.produce(bytes)
    case .fetched: Self.fetched(bytes)
    case .metadata: Self.metadata(bytes)
    case .login: SecurityTargets.login(Array(bytes))
    case .sasl: SecurityTargets.sasl(Array(bytes))
    case .jaas: SecurityTargets.jaas(Array(bytes))
    case .oauth: SecurityTargets.oauth(Array(bytes))
    case .keystore: KeyStoreFuzzing.parse(Array(bytes))
    case .config: SecurityTargets.config(Array(bytes))
    case .telemetry: precondition((try? ClientPush(Array(bytes)))?.points.allSatisfy { $0.value.isFinite } ?? true)
    case .field: _ = JSONFieldTest(path: "a.0.b", value: "1.0").matches(bytes)
    case .avro: SchemaTargets.schema(.avro, Array(bytes))
    case .proto: SchemaTargets.schema(.protobuf, Array(bytes))
    case .jsonschema: SchemaTargets.schema(.json, Array(bytes))
    case .rest: SchemaTargets.registry(Array(bytes))
    case .pattern: Self.pattern(bytes)
    case .json: CommandTargets.json(bytes)
    case .argument: CommandTargets.arguments(String(decoding: bytes, as: UTF8.self))
    case .text: CommandTargets.file(Array(bytes))
    case .logdir: StorageTargets.logDirectory(Array(bytes))
    case .bucket: StorageTargets.object(Array(bytes))
    }
  }

  private static func stream(_ bytes: UnsafeRawBufferPointer) {
    guard let step = bytes.first.map({ max(1, Int($0)) }) else { return }
    var splitter = FrameSplitter(frameByteCountMax: 1 << 20)
    var rest = ByteBuffer(bytes: bytes.dropFirst())
    while let chunk = rest.readSlice(length: min(step, rest.readableBytes)), chunk.readableBytes > 0 {
      splitter.receive(chunk)
      while case .frame(let frame) = splitter.next() { self.request(frame) }
    }
  }

  private static func request(_ frame: ByteBuffer) {
    var reader = WireReader(frame)
    guard let header = try? RequestHeader(from: &reader), let key = ApiKey(rawValue: header.apiKey),
      let type = WireCatalog.requests.first(where: { $0.apiKey == key }), type.supportedVersions.contains(header.apiVersion)
    else { return }
    _ = try? type.init(from: &reader, version: header.apiVersion)
  }

  private static func message(_ bytes: UnsafeRawBufferPointer) {
    guard bytes.count >= 2 else { return }
    let types: [any VersionedMessage.Type] =
      WireCatalog.requests + WireCatalog.responses + WireCatalog.metadataRecords + WireCatalog.records
    let type = types[Int(bytes[0]) % types.count]
    let versions = type.supportedVersions
    let version = versions.lowerBound + Int16(bytes[1]) % Int16(versions.count)
    self.roundTrip(type, ByteBuffer(bytes: bytes.dropFirst(2)), version)
  }

  private static func roundTrip<Message: VersionedMessage>(_ type: Message.Type, _ bytes: ByteBuffer, _ version: Int16) {
    guard let message = try? Message(decoding: bytes, version: version) else { return }
    let again = message.encoded(version: version).buffer
    guard let decoded = try? Message(decoding: again, version: version) else {
      fatalError("\(type) v\(version): cannot read what it wrote")
    }
    // Bytes, not values: a NaN is not equal to itself.
    precondition(decoded.encoded(version: version).buffer == again, "\(type) v\(version): two encodings of one value")
  }

  private static func produce(_ bytes: UnsafeRawBufferPointer) {
    let workspace = RecordWorkspace()
    for isCompacted in [false, true] {
      let validator = RecordBatchValidator(rules: BatchRules(isCompacted: isCompacted, maximumDecompressedByteCount: 1 << 20))
      for payload in [Array(bytes), Self.withChecksum(bytes)] {
        _ = try? validator.validate(
          ByteBuffer(bytes: payload), produceVersion: 9, now: Timestamp(1_700_000_000_000), workspace: workspace)
      }
    }
  }

  private static func fetched(_ bytes: UnsafeRawBufferPointer) {
    let decompressor = Decompressor()
    for payload in [Array(bytes), Self.withChecksum(bytes)] {
      var comparison: LogComparison = LogComparison(mask: ProducerIDMask("a", "b"))
      _ = try? comparison.all(ByteBuffer(bytes: payload), ByteBuffer(bytes: payload), in: .zero..<Offset(1 << 62))
      var batches = BatchSequence(ByteBuffer(bytes: payload))
      while let batch = try? batches.next() {
        guard var records = try? batch.records(using: decompressor, limit: 1 << 20) else { continue }
        while let record = try? records.next() {
          var headers = record.headers
          while headers.next() != nil {}
        }
      }
    }
  }

  private static func metadata(_ bytes: UnsafeRawBufferPointer) {
    _ = try? MetadataRecord(decoding: ByteBuffer(bytes: bytes))
  }

  private static func pattern(_ bytes: UnsafeRawBufferPointer) {
    let end: Int = bytes.firstIndex(of: UInt8(ascii: "~")) ?? bytes.count
    let pattern: String = String(decoding: bytes[..<end], as: UTF8.self)
    let text: String = String(decoding: bytes.dropFirst(end + 1), as: UTF8.self)
    _ = try? PatternMatcher(re2: pattern).matches(whole: text)
    var budget: Int = 1 << 20
    guard let matcher = try? PatternMatcher(ecmaScript: pattern, budget: &budget) else { return }
    if (try? matcher.occurs(in: text, budget: &budget)) == false { precondition(!matcher.matches(whole: text), "a search missed a match") }
  }

  /// The same bytes as one batch whose length and CRC are right, so that the fuzzer gets behind them.
  private static func withChecksum(_ bytes: UnsafeRawBufferPointer) -> [UInt8] {
    var payload = Array(bytes)
    payload.withUnsafeMutableBytes { payload in
      guard var header = BatchHeader(reading: UnsafeRawBufferPointer(payload)) else { return }
      header.batchLength = Int32(payload.count - BatchHeader.logOverhead)
      header.magic = 2
      header.write(to: payload)
      header.crc = CRC32C.checksum(UnsafeRawBufferPointer(rebasing: payload[BatchHeader.crcCoverageStart...]))
      header.write(to: payload)
    }
    return payload
  }
}
