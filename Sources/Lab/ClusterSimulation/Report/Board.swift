import Base
import Model
import Synchronization
import VirtualWorld

/// Where everybody in a run says what happened: the trace, the counts, and the promises that were broken.
final class Board: Sendable {
  private struct State: Sendable {
    var trace: Trace
    var coverage = Coverage()
    var violations: [Violation] = []
    var broken: Set<Violation.Property> = []
  }
  let world: World
  /// Gets the trace and the violations of a site, which keeps only its own counts.
  private let parent: (board: Board, site: String)?
  private let state: Mutex<State>
  /// More would not help anybody.
  private static var violationsMax: Int { 5 }

  init(world: World, traceCapacity: Int, parent: (board: Board, site: String)? = nil) {
    self.parent = parent
    self.world = world
    self.state = Mutex(State(trace: Trace(capacity: traceCapacity)))
  }

  func record(_ event: Trace.Event, _ subject: Trace.Subject) {
    if let parent { return parent.board.record(event, .client("\(parent.site) \(subject)")) }
    let now = self.world.now
    self.state.withLock { $0.trace.record(event, subject, at: now) }
  }

  func count(_ mark: Coverage.Mark, _ count: UInt64 = 1) { self.state.withLock { $0.coverage[mark] += count } }

  func violate(_ property: Violation.Property, _ text: String) {
    if let parent { return parent.board.violate(property, "\(parent.site): \(text)") }
    let now = self.world.now
    self.state.withLock { state in
      state.trace.record(.note("VIOLATION of \(property.rawValue): \(text)"), .plan, at: now)
      state.broken.insert(property)
      if state.violations.count < Self.violationsMax { state.violations.append(Violation(property: property, text: text, time: now)) }
    }
  }

  /// Runs a drill, unless an invariant is already broken. Its failure is a violation of `property`.
  func attempt(_ property: Violation.Property, _ drill: () throws -> Void) {
    if self.hasViolations { return }
    do { try drill() } catch { if !self.hasViolations { self.violate(property, (error as? SimSite.Failure)?.text ?? "\(error)") } }
  }

  func report(seed: UInt64, world summary: String, _ options: SimulationOptions) -> SimulationReport {
    SimulationReport(
      seed: seed, world: summary, violations: self.violations, digest: self.world.digest, virtualTime: self.world.now - .origin,
      eventCount: self.world.eventCount, coverage: self.coverage, trace: self.hasViolations || options.isVerbose ? self.traceLines : [],
      replay: options.replay(seed: seed))
  }

  var hasViolations: Bool { self.parent?.board.hasViolations ?? self.state.withLock { !$0.violations.isEmpty } }
  var violations: [Violation] { self.state.withLock { $0.violations } }
  /// Also those that are too many to be told.
  func isBroken(_ property: Violation.Property) -> Bool { self.state.withLock { $0.broken.contains(property) } }
  var coverage: Coverage { self.state.withLock { $0.coverage } }
  var traceLines: [String] { self.state.withLock { $0.trace }.lines }
}
