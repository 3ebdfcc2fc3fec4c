import NIOCore

// Brokers that owe an answer and say nothing: they may have been cut off, or stand still, and others lead in their place. Waiting for the
// request timeout would take half a minute by default.
extension ClusterClient {
  /// What is known of the silence of brokers.
  struct SilenceWatch {
    fileprivate var task: RepeatedTask?
    fileprivate var backoff = Backoff(base: .milliseconds(250), maximum: .seconds(5))
    /// Nobody is asked about a silent broker before.
    fileprivate var notBefore = NIODeadline.uptimeNanoseconds(0)
    fileprivate var lastSilence = NIODeadline.uptimeNanoseconds(0)
  }

  private static var lookInterval: TimeAmount { .milliseconds(200) }
  /// For so long every broker must have answered in time before the questions come as often again as at first.
  private static var quietTime: TimeAmount { .seconds(10) }

  /// Looks after silent brokers from now on, until `stopWatching`. Does nothing if that was begun already.
  func watchForSilence() {
    // Controllers are not among the brokers that a controller names.
    guard self.silence.task == nil, !self.configuration.asksControllers else { return }
    self.silence.task = self.eventLoop.scheduleRepeatedTask(initialDelay: Self.lookInterval, delay: Self.lookInterval) { [weak self] task in
      guard let self else { return task.cancel() }
      self.lookForSilence()
    }
  }

  func stopWatching() {
    self.silence.task?.cancel()
    self.silence.task = nil
  }

  private func lookForSilence() {
    let now = NIODeadline.now()
    guard self.openConnections.contains(where: { $0.isSilent }) else {
      if now - self.silence.lastSilence > Self.quietTime { self.silence.backoff.reset() }
      return
    }
    self.silence.lastSilence = now
    guard self.silence.notBefore <= now else { return }
    self.silence.notBefore = now + self.delay(&self.silence.backoff)
    // Not `refreshMetadata`: its question may be the very one that is not answered. This one may meet a second connection to the same
    // broker; then the next will not.
    self.anyConnection().flatMap { self.askForMetadata(self.topicsOfInterest, on: $0) }.whenSuccess {
      self.closeAbandoned()
      self.onMetadata?()
    }
  }

  /// Ends the connections to silent brokers that the cluster goes on without, so that what waits for them goes elsewhere.
  private func closeAbandoned() {
    for connection in self.openConnections where connection.isSilent && self.isAbandoned(connection) {
      connection.close(KafkaError(.connection, "\(connection.address) is not responding, and the cluster has failed over"))
    }
  }
}
