import Environment
import Model
import Synchronization
import Tiering
import Wire

/// Deletes the objects of deleted topics, one topic at a time. It looks again for a day, because a leader may still have been uploading.
final class TopicPurge: Sendable {
  private struct Progress: Sendable {
    var schedule: SweepSchedule = SweepSchedule()
    var sweepTime: Timestamp = .none
  }

  private struct State: Sendable {
    var topics: [KafkaUUID: Progress] = [:]
    var isRunning: Bool = false
    var fault: TieringFault?
  }

  private let services: RemoteServices
  private let state: Mutex<State> = Mutex(State())

  init(services: RemoteServices) { self.services = services }

  var fault: TieringFault? { self.state.withLock { $0.fault } }

  /// Whether the catalog may forget the topic.
  func isFinal(_ topic: RemoteCatalogObject.DeletedTopic) -> Bool {
    self.state.withLock { $0.topics[topic.topicId] }.map { $0.sweepTime.rawValue - 86_400_000 > topic.deleteTime } ?? false
  }

  func tick(_ deleted: [KafkaUUID]) {
    let due: [KafkaUUID]? = self.state.withLock { state in
      let old: [KafkaUUID: Progress] = exchange(&state.topics, with: [:])
      for topic in deleted { state.topics[topic, default: old[topic] ?? Progress()].schedule.tick() }
      return exchange(&state.isRunning, with: true) ? nil : deleted.filter { state.topics[$0]?.schedule.isDue == true }
    }
    if let due { self.sweep(due[...]) }
  }

  private func sweep(_ topics: ArraySlice<KafkaUUID>, token: String? = nil, objectCount: Int = 0) {
    guard let topic = topics.first, !self.services.isStopped else { return self.end(nil) }
    self.services.bucket.list(RemoteFormat.directory(of: topic), token: token) { result in
      let page: ObjectPage
      do throws(TieringFault) { page = try result.get() } catch { return self.end(error) }
      let next: Bucket.Completion<Void> = { result in
        let count: Int = objectCount + page.keys.count
        if case .failure(let fault) = result { return self.end(fault) }
        if page.nextToken != nil { return self.sweep(topics, token: page.nextToken, objectCount: count) }
        if count > 0 { self.services.report(.topicPurged(topic, objectCount: count)) }
        self.state.withLock { state in
          state.topics[topic]?.schedule.noteSwept()
          state.topics[topic]?.sweepTime = self.services.runtime.environment.wallClock()
        }
        self.sweep(topics.dropFirst())
      }
      if page.keys.isEmpty { next(.success(())) } else { self.services.bucket.delete(page.keys, next) }
    }
  }

  private func end(_ fault: TieringFault?) {
    self.state.withLock { ($0.isRunning, $0.fault) = (false, fault) }
    if let fault { self.services.report(fault, of: nil) }
  }
}
