/// The network interface of a broker with a floating address. The server and the simulator implement it.
public protocol AddressHost: Sendable {
  /// Does not block. `done` is called once, later, with whether it has succeeded.
  ///
  /// - Parameter connections: those to reset.
  func perform(_ effect: AddressKeeper.Effect, connections: [AcceptedConnection], done: @escaping @Sendable (Bool) -> Void)
}
