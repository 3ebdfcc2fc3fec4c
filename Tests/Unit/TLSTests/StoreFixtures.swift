import FoundationEssentials
import TLS

/// The files that Tests/Security/make-stores.sh writes.
enum StoreFixtures {
  static func path(_ name: String) -> String {
    FileManager.default.currentDirectoryPath + "/Tests/Security/stores/\(name)"
  }

  static func bytes(_ name: String) throws -> [UInt8] { Array(try Data(contentsOf: URL(filePath: Self.path(name)))) }
  static func text(_ name: String) throws -> String { String(decoding: try Self.bytes(name), as: UTF8.self) }

  /// Keys have no `ssl.` prefix, and locations are fixture names.
  static func context(_ values: [String: String]) throws -> TLSContext {
    let settings = try TLSSettings { key in values[String(key.dropFirst(4))].map { key.hasSuffix(".location") ? Self.path($0) : $0 } }
    return try TLSContext(settings, role: .client)
  }
}
