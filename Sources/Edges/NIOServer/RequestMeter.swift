import Base
import NIOCore
import Wire

/// Counts the requests of one event loop: how many, how large, and how long until they were answered. Nobody else counts in it, so that
/// it costs no lock and no shared cache line.
public struct RequestMeter: Sendable {
  public struct Api: Sendable {
    /// From when a request was read whole until its answer was there, which may be as long as a fetch waits for records.
    public fileprivate(set) var durations = DurationHistogram()
    public fileprivate(set) var requestByteCount = 0
    public fileprivate(set) var answerByteCount = 0
  }

  /// Behind Kafka's last API, with room for new ones. What a client makes up beyond it is not counted.
  private static let keyCount = 128
  private var apis = [Api](repeating: Api(), count: Self.keyCount)
  /// How late the loop came to a timer of its own, about once a second: as long did requests wait for their turn.
  public private(set) var delays = DurationHistogram()

  public init() {}

  /// What was counted, by API key.
  public var counted: [(key: Int16, api: Api)] {
    self.apis.enumerated().filter { $0.element.durations.count > 0 }.map { (Int16($0.offset), $0.element) }
  }

  mutating func note(_ request: OpenRequest, answerByteCount: Int, now: Instant) {
    let place = Int(request.apiKey)
    guard self.apis.indices.contains(place) else { return }
    self.apis[place].durations.note(now - request.since)
    self.apis[place].requestByteCount += request.byteCount
    self.apis[place].answerByteCount += answerByteCount
  }

  mutating func noteDelay(_ delay: Duration) { self.delays.note(max(.zero, delay)) }

  public static func += (a: inout Self, b: Self) {
    for (place, api) in b.apis.enumerated() {
      a.apis[place].durations += api.durations
      a.apis[place].requestByteCount += api.requestByteCount
      a.apis[place].answerByteCount += api.answerByteCount
    }
    a.delays += b.delays
  }
}

/// A request that has no answer yet.
struct OpenRequest: Hashable, Sendable {
  /// Without its length prefix.
  var byteCount: Int
  var apiKey: Int16
  /// When it was given out to be served.
  var since: Instant
  /// The broker may keep the request's bytes until it responds.
  var isRetained = false

  /// A Fetch is copied as it is decoded, and a Produce is appended at once unless its transaction must be verified first.
  static func isRetained(_ frame: ByteBuffer, apiKey: Int16) -> Bool {
    guard apiKey == ApiKey.produce.rawValue else { return apiKey != ApiKey.fetch.rawValue }
    let start = frame.readerIndex
    guard let version: Int16 = frame.getInteger(at: start + 2), let clientIDLength: Int16 = frame.getInteger(at: start + 8) else {
      return true
    }
    // After the client id, a null transactional id is -1. From version 9 it is a zero byte, after a zero count of tagged fields.
    return frame.getInteger(at: start + 10 + max(0, Int(clientIDLength)), as: Int16.self) != (version >= 9 ? 0 : -1)
  }

  /// From here on a request is worth a word.
  static let slowMin = Duration.milliseconds(500)
  /// Of Fetch, JoinGroup and SyncGroup nobody can say whether they were slow: they wait for records, and for other members.
  var mayWait: Bool { [1, 11, 14].contains(self.apiKey) }
}
