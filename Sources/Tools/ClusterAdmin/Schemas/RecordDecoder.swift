import Base
import KafkaClient
import Records
import SchemaRegistry
import Schemas
import Synchronization

/// What became of a record's key or value.
package struct DecodedPart {
  /// Nil if the part is shown raw.
  package var json: UnsafeRawBufferPointer?
  /// The bytes that `json` was decoded from.
  package var encoded: UnsafeRawBufferPointer?
  package var tag: SchemaTag?
  /// Protobuf's.
  package var message: String?
  package var error: String?
}

/// Turns keys and values with a schema ID into JSON. `prepare` fetches a batch's schemas, so that decoding never waits.
/// In a broker, it also has the schema worker decode the batch.
package final class RecordDecoder: Sendable {
  /// Reused between records.
  package struct Buffers {
    fileprivate var input: [UInt8] = []
    fileprivate var output: [UInt8] = []

    package init() {}
  }

  private struct Key: Hashable {
    var tag: SchemaTag
    var isKey: Bool
  }

  private struct Place: Hashable {
    var offset: Int64
    var isKey: Bool
  }

  private struct Cache {
    /// They are parsed unless there is a worker.
    var schemas: [SchemaTag: (source: SchemaSource, parsed: ParsedSchema?)] = [:]
    /// The worker's results for the last prepared batch.
    var decoded: [Place: DecodedRecord] = [:]
    var byteCount: Int = 0
    var failures: [Key: String] = [:]
    /// The registry did not respond.
    var outage: String?
    var retryAt: ContinuousClock.Instant = .now
    var warningCount: Int = 0
    var hasWork: Bool = false
  }

  /// Each schema counts with a minimum, which also bounds their number.
  private static var cacheByteCountMax: Int { 16 << 20 }
  /// Of what goes to the worker for one batch, and of what comes back.
  private static var batchByteCountMax: Int { 32 << 20 }
  /// Binary data can look like any number of IDs.
  private static var failureCountMax: Int { 32 }

  private let registry: RegistryClient
  private let skipsKeys: Bool
  private let failsInOutage: Bool
  private let warn: @Sendable (String) -> Void
  private let cache: Mutex<Cache> = Mutex(Cache())

  /// `warn` hears of the first ten records that stay raw, and then of ever fewer.
  package init(
    _ registry: RegistryClient, skipsKeys: Bool = false, failsInOutage: Bool = false, warn: @escaping @Sendable (String) -> Void = { _ in }
  ) {
    (self.registry, self.skipsKeys, self.failsInOutage, self.warn) = (registry, skipsKeys, failsInOutage, warn)
  }

  /// Of keys and values that stayed raw.
  var failureCount: Int { self.cache.withLock { $0.warningCount } }
  /// Whether the last prepared batch has schema IDs.
  var hasWork: Bool { self.cache.withLock { $0.hasWork } }

  private static func tag(of record: StoredRecord, isKey: Bool) -> (tag: SchemaTag, header: UnsafeRawBufferPointer?)? {
    guard let bytes = isKey ? record.key : record.value else { return nil }
    var header: UnsafeRawBufferPointer?
    record.forEachHeader { name, value in if name.elementsEqual(SchemaTag.headerName(isKey: isKey).utf8) { header = value } }
    return SchemaTag(startOf: header ?? bytes, isHeader: header != nil).map { ($0, header) }
  }

  package func prepare(_ batch: ConsumedBatch) async throws(KafkaError) {
    var (needed, seen): ([Key], Set<Key>) = ([], [])
    var work: [Key: [(offset: Int64, bytes: ArraySlice<UInt8>)]] = [:]
    var room: Int = self.registry.worker == nil ? 0 : Self.batchByteCountMax
    try batch.forEachRaw { offset, _, raw, bytes in
      let record: StoredRecord = .init(
        partition: batch.partition, offset: offset, timestamp: 0, isLogAppendTime: false, raw: raw, bytes: bytes)
      for side in (self.skipsKeys ? 1 : 0)...1 {
        guard let (tag, header) = Self.tag(of: record, isKey: side == 0) else { continue }
        let key: Key = Key(tag: tag, isKey: side == 0)
        if key != needed.last, seen.insert(key).inserted { needed.append(key) }
        guard room > 0, let own = key.isKey ? record.key : record.value else { continue }
        let input: [UInt8] = (header.map(Array.init) ?? []) + own
        work[key, default: []].append((offset, input[tag.byteCount...]))
        room -= input.count + 64
      }
      return true
    }
    self.cache.withLock { cache in
      if cache.byteCount > Self.cacheByteCountMax / 2 { (cache.schemas, cache.byteCount) = ([:], 0) }
      (cache.hasWork, cache.decoded) = (!needed.isEmpty, [:])
      if .now > cache.retryAt { (cache.failures, cache.outage) = ([:], nil) }
    }
    room = Self.batchByteCountMax
    for key in needed {
      let isWanted: Bool = self.cache.withLock { cache in
        cache.schemas[key.tag] == nil && cache.failures[key] == nil && cache.outage == nil && cache.byteCount < Self.cacheByteCountMax
          && cache.failures.keys.count { $0.isKey == key.isKey } < Self.failureCountMax
      }
      if isWanted { await self.fetch(key, subject: batch.partition.topic + (key.isKey ? "-key" : "-value")) }
      if let records = work[key] { await self.decodeInWorker(records[...], key, room: &room) }
    }
    if self.failsInOutage, let outage = self.cache.withLock({ $0.outage }) { throw KafkaError(.connection, outage) }
  }

  private func fetch(_ key: Key, subject: String) async {
    do {
      let source: SchemaSource = try await self.registry.source(self.registry.document(key.tag, subject: subject))
      let parsed: ParsedSchema? = try self.registry.worker == nil ? source.parse() : nil
      self.cache.withLock { ($0.schemas[key.tag], $0.byteCount) = ((source, parsed), $0.byteCount + max(source.byteCount, 2_048)) }
    } catch {
      let isOutage: Bool = (error as? RegistryFailure).map { $0.status == 0 || $0.status == 401 || $0.status >= 500 } ?? false
      self.cache.withLock { ($0.failures[key], $0.outage, $0.retryAt) = ("\(error)", isOutage ? "\(error)" : nil, .now + .seconds(10)) }
    }
  }

  private func decodeInWorker(_ records: ArraySlice<(offset: Int64, bytes: ArraySlice<UInt8>)>, _ key: Key, room: inout Int) async {
    var rest: ArraySlice<(offset: Int64, bytes: ArraySlice<UInt8>)> = records
    while !rest.isEmpty, room > 0, let source = self.cache.withLock({ $0.failures[key] == nil ? $0.schemas[key.tag]?.source : nil }) {
      do throws(SchemaError) {
        let results: [DecodedRecord] = try await self.registry.ask(source.decoding(rest.prefix(2_000).map { $0.bytes }))
        self.cache.withLock {
          for (each, result) in zip(rest, results) { $0.decoded[Place(offset: each.offset, isKey: key.isKey)] = result }
        }
        room -= results.reduce(0) { $0 + $1.json.count + $1.error.utf8.count + 64 }
        rest = rest.dropFirst(max(1, results.count))
      } catch {
        self.cache.withLock { ($0.failures[key], $0.retryAt) = (error.description, .now + .seconds(10)) }
      }
    }
  }

  private func takeResult(at offset: Int64, _ key: Key, into output: inout [UInt8]) throws(SchemaError) -> String? {
    let result: DecodedRecord = try self.cache.withLock { cache throws(SchemaError) in
      if let result = cache.decoded[Place(offset: offset, isKey: key.isKey)] { return result }
      let limit: String = cache.schemas[key.tag] == nil ? "there are too many other IDs" : "its batch is too large for the console"
      throw SchemaError(cache.failures[key] ?? cache.outage ?? limit)
    }
    guard result.error.isEmpty else { throw SchemaError(result.error) }
    output += result.json
    return result.message.isEmpty ? nil : result.message
  }

  /// In `body`, the record's key and value are JSON where they could be decoded.
  package func withDecoded(_ record: StoredRecord, _ buffers: inout Buffers, _ body: (StoredRecord) -> Bool) -> Bool {
    buffers.output.removeAll(keepingCapacity: true)
    var parts: (key: DecodedPart, value: DecodedPart) = (
      self.skipsKeys ? DecodedPart() : self.decode(record, isKey: true, &buffers), DecodedPart()
    )
    let keyEnd: Int = buffers.output.count
    parts.value = self.decode(record, isKey: false, &buffers)
    return buffers.output.withUnsafeBytes { text in
      if keyEnd > 0 { parts.key.json = UnsafeRawBufferPointer(rebasing: text[..<keyEnd]) }
      if text.count > keyEnd { parts.value.json = UnsafeRawBufferPointer(rebasing: text[keyEnd...]) }
      return withUnsafePointer(to: &parts) { pointer in
        var decoded: StoredRecord = record
        decoded.decoded = pointer
        return body(decoded)
      }
    }
  }

  private func decode(_ record: StoredRecord, isKey: Bool, _ buffers: inout Buffers) -> DecodedPart {
    guard let bytes = isKey ? record.key : record.value else { return DecodedPart() }
    let start: Int = buffers.output.count
    do throws(SchemaError) {
      guard let (tag, header) = Self.tag(of: record, isKey: isKey) else {
        if isKey || String(validating: bytes, as: UTF8.self) != nil { return DecodedPart() }
        throw SchemaError("it has no schema ID")
      }
      var part: DecodedPart = DecodedPart(encoded: bytes, tag: tag)
      do throws(SchemaError) {
        if let schema = self.cache.withLock({ $0.schemas[tag]?.parsed }) {
          buffers.input.removeAll(keepingCapacity: true)
          if let header { buffers.input.append(contentsOf: header) }
          buffers.input.append(contentsOf: bytes)
          part.message = try schema.decode(record: buffers.input[tag.byteCount...], into: &buffers.output)
        } else {
          part.message = try self.takeResult(at: record.offset, Key(tag: tag, isKey: isKey), into: &buffers.output)
        }
      } catch { throw SchemaError("schema \(tag): \(error)") }
      return part
    } catch {
      buffers.output.removeLast(buffers.output.count - start)
      let count: Int = self.cache.withLock { exchange(&$0.warningCount, with: $0.warningCount + 1) } + 1
      if count <= 10 || count.nonzeroBitCount == 1 {
        let place: String = "the \(isKey ? "key" : "value") at offset \(record.offset) of \(record.partition)"
        self.warn("cannot decode \(place)\(count > 10 ? " (\(count) so far)" : ""): \(error)")
      }
      return DecodedPart(error: error.description)
    }
  }
}
