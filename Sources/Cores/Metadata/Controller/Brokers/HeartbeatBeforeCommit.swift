import Model

extension BrokerHeartbeat {
  /// The response to a routine heartbeat, which need not wait for uncommitted records: on a slow disk the lease would expire first.
  ///
  /// Nil if the heartbeat asks for a change, or the broker's registration is changing. A leadership that uncommitted records take from
  /// the broker does not hold back the lease, which began before their commit and so ends within a session of it.
  public func responseBeforeCommit(on state: ControllerMachine, committed: MetadataImage) -> Answer? {
    guard !self.wantsFence, !self.wantsShutdown, !state.sessions.isReliefDue(self.nodeID),
      let broker = committed.broker(self.nodeID), broker.epoch == self.epoch, broker.isActive,
      !broker.logDirectories.contains(where: self.offlineDirectories.contains), state.image.broker(self.nodeID) == broker,
      self.cordonChange(broker, on: state).isEmpty
    else { return nil }
    let required: Offset = min(state.catchUpOffset(of: self.nodeID), committed.offset)
    return Answer(catchUpOffset: self.metadataOffset >= required ? nil : required, isFenced: false, shouldShutDown: false)
  }
}
