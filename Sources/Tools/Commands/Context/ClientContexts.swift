import CommandSupport
import ConfigCore
import FoundationEssentials
import JSON
import SchemaRegistry

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// The clusters that a person works with, by the names that they gave them, and which of them is meant when nothing else is said.
struct ClientContexts: Hashable {
  var bootstraps: [String: String] = [:]
  /// Only contexts with TLS or SASL settings have an entry.
  var security: [String: SecuritySettings] = [:]
  var current: String?

  /// `APUS_CONTEXTS`, or where configuration of the person's programs belongs.
  static func path(_ environment: [String: String] = ProcessInfo.processInfo.environment) -> String {
    func variable(_ name: String) -> String? { environment[name].flatMap { $0.isEmpty ? nil : $0 } }
    if let path = variable("APUS_CONTEXTS") { return path }
    return (variable("XDG_CONFIG_HOME") ?? (variable("HOME") ?? ".") + "/.config") + "/apus/contexts.json"
  }

  /// Nothing if there is no such file.
  init(file path: String) throws(CommandFailure) {
    let bytes: [UInt8]
    do throws(SystemFailure) { bytes = try Descriptor.readAll(path, byteCountMax: 1 << 20) } catch {
      if error.number == ENOENT || error.number == ENOTDIR { return }
      throw CommandFailure("cannot read contexts file \(path): \(error)")
    }
    let failure = CommandFailure("\(path) is not a valid contexts file: fix it, or delete it and add the contexts again")
    let value: JSONValue
    do { value = try JSONParser.parse(TextFile.decode(bytes)) } catch { throw CommandFailure("\(failure) (\(error))") }
    guard case .object(let members)? = value["contexts"] else { throw failure }
    for (name, context) in members {
      guard case .string(let bootstrap)? = context["bootstrap"] else { throw failure }
      self.bootstraps[name] = bootstrap
      guard let security = context["security"] else { continue }
      guard case .object(let settings) = security else { throw failure }
      for (key, value) in settings {
        guard let key = SecurityKey(rawValue: key), case .string(let text) = value else { throw failure }
        self.security[name, default: [:]][key] = text
      }
    }
    if case .string(let name)? = value["current"] { self.current = name }
  }

  /// Reads the person's contexts, changes them, and writes them again.
  static func change(_ body: (inout Self) throws -> Void) throws {
    let path = Self.path()
    var contexts = try Self(file: path)
    try body(&contexts)
    try contexts.write(to: path)
  }

  /// A context's security settings, in a fixed order.
  func settings(of name: String, revealsSecrets: Bool = false) -> [(String, String)] {
    SecurityKey.allCases.compactMap { key in
      guard let value = self.security[name]?[key] else { return nil }
      if key == .schemaRegistry, !revealsSecrets { return (key.rawValue, (try? RemoteRegistry(urls: value).urls) ?? "[hidden]") }
      return (key.rawValue, key.isSecret && !revealsSecrets ? "[hidden]" : value)
    }
  }

  /// The file is replaced as a whole, so that no command finds half of it. Only its owner can read it.
  func write(to path: String) throws(CommandFailure) {
    let contexts = self.bootstraps.sorted { $0.key < $1.key }.map { name, bootstrap in
      let settings = self.settings(of: name, revealsSecrets: true).map { ($0, JSONValue.string($1)) }
      return (name, JSONValue.object([("bootstrap", .string(bootstrap))] + (settings.isEmpty ? [] : [("security", .object(settings))])))
    }
    let document = JSONValue.object([("current", self.current.map(JSONValue.string) ?? .null), ("contexts", .object(contexts))])
    do {
      let file = URL(filePath: path)
      try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
      try Descriptor.replacePrivately(path, document.bytes + [UInt8(ascii: "\n")])
    } catch {
      let cause = (error as? CocoaError)?.underlying as? POSIXError
      let reason: String = cause.map { "\(SystemFailure(number: $0.code.rawValue))" } ?? "\(error)"
      throw CommandFailure("cannot write contexts file \(path): \(reason)")
    }
  }

  /// - Parameter name: nil means the one in use; nil is returned if there is none.
  func bootstrap(of name: String?) throws(CommandFailure) -> String? {
    guard let name = name ?? self.current else { return nil }
    if let bootstrap = self.bootstraps[name] { return bootstrap }
    throw CommandFailure(self.refusal(of: name))
  }

  func refusal(of name: String) -> String {
    let names = self.bootstraps.keys.sorted()
    if names.isEmpty { return "unknown context \(name): create it with `apus context add \(name) --bootstrap HOST:PORT`" }
    let nearest = nearestMatch(to: name, among: names).map { "; did you mean \($0)?" } ?? ""
    return "unknown context \(name); available contexts: \(names.joined(separator: ", "))\(nearest)"
  }
}
