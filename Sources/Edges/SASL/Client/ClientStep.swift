/// A mechanism's next step on the client.
enum ClientStep: Sendable {
  case send(String, then: @Sendable (String) -> ClientStep)
  case work(WorkQueue, @Sendable () -> ClientStep)
  case done
  case failed(SASLError)
}
