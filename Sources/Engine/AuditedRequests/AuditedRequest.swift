import Auditing
import Model
import NIOCore
import Wire

/// A request that changes the cluster. Its description names each field that may be recorded, so a new field leaks no secret.
public protocol AuditedRequest: ApiRequest {
  func describe(_ response: Response, to changes: inout ChangeList)
}

extension AuditedRequest {
  /// - Parameters:
  ///   - request: with its header.
  ///   - response: with its length and header.
  @_semantics("optimize.sil.specialize.generic.never") @inline(never)
  public static func events(
    request: ByteBuffer, response: ByteBuffer?, decodedByteCountMax: Int, topicName: @escaping (KafkaUUID) -> String?
  ) -> [AuditEvent] {
    var reader: WireReader = WireReader(request)
    (reader.stringByteCountMax, reader.decodedByteCountMax) = (WireReader.requestStringByteCountMax, decodedByteCountMax)
    guard let version = try? RequestHeader(from: &reader).apiVersion, let decoded = try? Self(from: &reader, version: version) else {
      return [AuditEvent(Self.apiKey.name, "cluster", "", .invalidRequest)]
    }
    reader = WireReader(response ?? ByteBuffer())
    _ = try? reader.readInteger("length", as: Int32.self)
    _ = try? ResponseHeader(from: &reader, apiKey: Self.apiKey, version: version)
    // Without a response, the broker has not served the request. One line says so, however many resources the request names.
    guard let result = try? Response(from: &reader, version: version) else {
      return [AuditEvent(Self.apiKey.name, "cluster", "", result: .failed, details: ["the connection was closed without a response"])]
    }
    var changes: ChangeList = ChangeList(operation: Self.apiKey.name, topicName: topicName)
    decoded.describe(result, to: &changes)
    return changes.events
  }
}

/// Collects the events of one request.
public struct ChangeList {
  var operation: String
  /// As of the request's arrival.
  let topicName: (KafkaUUID) -> String?
  private(set) var events: [AuditEvent] = []
  private var asked: [[UInt8]: [String]] = [:]
  private var partitionEvents: [[UInt8]: Int] = [:]

  init(operation: String, topicName: @escaping (KafkaUUID) -> String?) { (self.operation, self.topicName) = (operation, topicName) }

  /// Keeps what the request asks of a resource until its result is added: responses do not keep the order of their requests.
  @inline(never) mutating func ask(_ type: String, _ name: String, _ details: [String]) {
    self.asked[Array("\(type) \(name)".utf8), default: []] += details
  }

  @inline(never) mutating func add(_ type: String, _ name: String, _ code: ErrorCode, _ details: [String] = []) {
    self.events.append(AuditEvent(self.operation, type, name, code, details: self.take(type, name) + details))
  }

  @inline(never) mutating func ask(_ topic: String, partition: Int32, _ detail: String) { self.ask("\(partition)", topic, [detail]) }

  /// The partitions of a topic, or of a group, share one event for each result.
  @inline(never) mutating func add(_ topic: String, partition: Int32, _ code: ErrorCode, group: String? = nil) {
    let detail: String = (["\(topic.prefix(249))-\(partition)"] + self.take("\(partition)", topic)).joined(separator: " ")
    let key: [UInt8] = Array("\(code.rawValue) \(group == nil ? topic : "")".utf8)
    if let index = self.partitionEvents[key] { return self.events[index].details.append(detail) }
    self.partitionEvents[key] = self.events.count
    self.add(group == nil ? "topic" : "group", group ?? topic, code, [detail])
  }

  private mutating func take(_ type: String, _ name: String) -> [String] {
    self.asked.removeValue(forKey: Array("\(type) \(name)".utf8)) ?? []
  }
}
