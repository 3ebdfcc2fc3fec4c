import AccessControl
import ConfigCore

/// Names one group config or one quota, so that backups and mirrors carry both in the same way.
public struct ClientSetting: Hashable, Comparable, Sendable, CustomStringConvertible {
  public enum Subject: Hashable, Comparable, Sendable {
    case group(ExactName)
    case quota(QuotaEntity)
  }

  public let subject: Subject
  public let name: String

  public init(_ subject: Subject, name: String) { (self.subject, self.name) = (subject, name) }

  public init?(path: [String]) {
    guard path.count >= 3, path.count % 2 == 1 else { return nil }
    let pairs: [(String, String?)] = stride(from: 1, to: path.count, by: 2).map { (path[$0], path[$0 + 1].isEmpty ? nil : path[$0 + 1]) }
    let quota: Subject? = (try? QuotaEntity(components: pairs)).map { .quota($0) }
    guard let subject = path[1] == "group" ? .group(ExactName(path[2])) : quota else { return nil }
    self.init(subject, name: path[0])
  }

  /// The stored form: the name, and then each part of the subject as its type and its name. A default has an empty name.
  public var path: [String] {
    switch self.subject {
    case .group(let group): [self.name, "group", group.text]
    case .quota(let entity): [self.name] + entity.components.flatMap { [$0.type, $0.name ?? ""] }
    }
  }

  public var isQuota: Bool { if case .quota = self.subject { true } else { false } }

  public var description: String {
    switch self.subject {
    case .group(let group): "\(self.name) of group \(group)"
    case .quota(let entity): "\(self.name) of \(entity)"
    }
  }

  public static func < (a: Self, b: Self) -> Bool { (a.subject, a.name) < (b.subject, b.name) }
}

extension MetadataImage {
  /// All group configs and quotas.
  public var clientSettings: [ClientSetting: String] {
    var settings: [ClientSetting: String] = [:]
    for resource in self.configuredResources where resource.kind == .group {
      for pair in self.configs(of: resource).pairs {
        settings[ClientSetting(.group(ExactName(resource.name)), name: pair.name)] = pair.value
      }
    }
    for entry in self.clientQuotas.entries() {
      for (key, value) in entry.values { settings[ClientSetting(.quota(entry.entity), name: key.rawValue)] = "\(value)" }
    }
    return settings
  }
}
