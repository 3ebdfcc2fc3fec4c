import Base

/// A regular expression in the syntax of RE2 that must match a whole name (KIP-848): a topic, or a group, transactional or client ID.
public struct TopicPattern: Sendable {
  public struct Malformed: Error, Hashable { public var reason: String }

  private let matcher: PatternMatcher

  public init(_ text: String) throws(Malformed) {
    do { self.matcher = try PatternMatcher(re2: text) } catch { throw Malformed(reason: error.reason) }
  }

  public func matches(_ name: String) -> Bool { self.matcher.matches(whole: name) }
}
