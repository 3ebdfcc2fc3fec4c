import Base
import Election

/// How long messages take, and how many are lost.
public struct WireQuality: Hashable, Sendable {
  /// Evenly spread.
  public var latency: ClosedRange<Duration>
  /// Of 1,000 messages so many are delayed further, by up to `tail`: most a little, few a lot.
  public var tailPerMille = 0
  public var tail = Duration.zero
  /// Of 1,000 messages so many are lost.
  public var lossPerMille = 0

  public init(latency: ClosedRange<Duration>, tailPerMille: Int = 0, tail: Duration = .zero, lossPerMille: Int = 0) {
    (self.latency, self.tailPerMille, self.tail, self.lossPerMille) = (latency, tailPerMille, tail, lossPerMille)
  }

  /// A data centre's.
  public static let usual = WireQuality(latency: .microseconds(100)...(.microseconds(500)))
}

/// Who reaches whom, and how fast.
public struct LabNetwork: Sendable {
  public let nodeCount: Int
  public var quality = WireQuality.usual
  /// The nodes that nobody can connect to. They receive only responses to their own requests.
  public var unreachable: [Int] = []
  /// By sender, then receiver.
  private var isCut: [Bool]
  private var generator: SeededGenerator

  public init(nodeCount: Int, seed: UInt64) {
    self.nodeCount = nodeCount
    self.isCut = Array(repeating: false, count: nodeCount * nodeCount)
    self.generator = SeededGenerator(seed: seed)
  }

  public func reaches(_ from: Int, _ to: Int) -> Bool { !self.isCut[from * self.nodeCount + to] }
  public func areLinked(_ a: Int, _ b: Int) -> Bool { a == b || (self.reaches(a, b) && self.reaches(b, a)) }
  public mutating func setCut(_ from: Int, _ to: Int, _ isCut: Bool) { self.isCut[from * self.nodeCount + to] = isCut }
  public mutating func mend() { (self.isCut, self.unreachable) = (Array(repeating: false, count: self.isCut.count), []) }

  /// How long one message takes.
  public mutating func delay() -> Duration {
    let span = self.quality.latency.upperBound - self.quality.latency.lowerBound
    var delay = self.quality.latency.lowerBound + .drawn(below: span, using: &self.generator)
    if self.quality.tailPerMille > 0, Int.random(in: 0..<1000, using: &self.generator) < self.quality.tailPerMille {
      // The cube of an even draw: the median is an eighth of the longest.
      let draw = Double.random(in: 0..<1, using: &self.generator)
      delay += self.quality.tail * (draw * draw * draw)
    }
    return delay
  }

  public mutating func loses() -> Bool {
    self.quality.lossPerMille > 0 && Int.random(in: 0..<1000, using: &self.generator) < self.quality.lossPerMille
  }
}
