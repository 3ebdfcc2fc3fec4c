import CommandSupport
import ConfigCore
import Environment
import LogCore
import Model
import PosixDisk

/// A node's configuration, gathered from everything that may say something about it.
struct NodeConfig {
  let settings: StaticConfig
  let broker: BrokerConfig
  let container: ContainerConfig
  let zooKeeper: ZooKeeperBroker?

  /// Variables that begin with `APUS_` and are not configuration keys.
  static let logLevelVariable = "APUS_LOG_LEVEL"
  private static let otherVariables = ["APUS_BOOTSTRAP", "APUS_CONTEXT", "APUS_CONTEXTS", Self.logLevelVariable] + ClientVariables.names

  /// - Parameters:
  ///   - file: the path of a `server.properties`.
  ///   - overrides: `KEY=VALUE` each.
  ///   - data, listen: `--data` and `--listen`, which win over everything else.
  init(
    file: String?, overrides: [String], data: String?, listen: String?, environment: [(name: String, value: String)], disk: PosixDisk
  ) throws(StartError) {
    let text = try file.map { path throws(StartError) in try Self.read(path) }
    var arguments: [(key: String, value: String)] = []
    for override in overrides {
      guard let equals = override.firstIndex(of: "="), equals > override.startIndex else {
        throw StartError(.configuration, "--set \(override): expected KEY=VALUE")
      }
      let (key, value) = (String(override[..<equals]), String(override[override.index(after: equals)...]))
      // A value that does not convert is reported with the other invalid ones.
      arguments.append((key, (try? ConfigUnits.convert(value, of: key)) ?? value))
    }
    if let listen { try Self.checkAddress(listen) }
    let container = ContainerConfig(
      environment: environment, file: text, arguments: arguments + (data.map { [(key: Keys.node.logDirs.name, value: $0)] } ?? []),
      files: LocalContainerFiles())
    self.container = container
    do throws(StaticConfigError) {
      var settings = try StaticConfig(
        file: file.map { (name: $0, text: text ?? "") }, environment: environment, otherVariables: Self.otherVariables,
        arguments: arguments, files: Files(), base: container.base)
      if let data { try settings.set(Keys.node.logDirs.name, data, origin: .derived("--data")) }
      if let listen { try settings.listen(on: listen) }
      let config = try StartupConfig(settings, directories: Directories(disk: disk), memoryLimit: ControlGroup.own.memoryByteCount)
      (self.settings, self.broker, self.zooKeeper) = (config.settings, config.broker, config.zooKeeper)
    } catch {
      throw StartError(.configuration, error.problems.map(TerminalText.escaped).joined(separator: "\n"))
    }
  }

  private struct Directories: ConfigDirectories {
    let disk: PosixDisk

    func nodeID(in directory: String) -> NodeID? { NodeConfig.storedProperties(in: directory)?.nodeID }
    func hasMetadataLog(in directory: String) -> Bool { (try? self.disk.kind(of: "\(directory)/\(TopicName.clusterMetadata)-0")) != nil }
  }

  struct Files: ConfigFiles {
    func text(at path: String) throws(ConfigError) -> String {
      do { return try TextFile.read(path) } catch { throw ConfigError(path, "\(error)") }
    }
  }

  /// Accepts `HOST:PORT`, `[v6]:PORT` and `:PORT`.
  private static func checkAddress(_ text: String) throws(StartError) {
    guard let colon = text.lastIndex(of: ":"), UInt16(text[text.index(after: colon)...]) != nil else {
      throw StartError(.configuration, "--listen \(text): expected HOST:PORT, with a port from 0 to 65535")
    }
  }

  /// Reads to the end, so `path` may be a pipe.
  private static func read(_ path: String) throws(StartError) -> String {
    do { return try TextFile.read(path) } catch {
      switch Result(catching: { try PosixDisk().kind(of: path) }) {
      case .success(nil) where path != "-": throw StartError(.configuration, "cannot read \(path): no such file or directory")
      case .success(.directory): throw StartError(.configuration, "\(path) is a directory, not a file")
      default: throw StartError(.configuration, "\(error)")
      }
    }
  }

  /// Nil if there is no directory yet, or nothing that can be read: opening it will say what is wrong.
  static func storedProperties(in directory: String) -> MetaProperties? {
    guard let text = try? Self.read(directory + "/" + LogDirectoryFile.metaProperties) else { return nil }
    return try? MetaProperties(text: text, newDirectoryID: .zero)
  }
}
