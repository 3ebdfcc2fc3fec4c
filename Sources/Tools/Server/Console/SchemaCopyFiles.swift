import Environment
import Logging
import Model
import SchemaRegistry
import Storage
import Subjects
import Synchronization

/// The files in a broker's log directories that hold schemas which `_schemas` has lost.
final class SchemaCopyFiles: SchemaCopyStore {
  private struct State {
    /// By path; nil if the file cannot be read.
    var saved: [String: SchemaCopy?] = [:]
    /// By file name, until a directory accepts it.
    var unsaved: [String: SchemaCopy] = [:]
    var isLoaded: Bool = false
  }

  private static let prefix: String = "lost-schemas-"
  private static let suffix: String = ".json"

  private let disk: any DiskPort
  private let directories: [String]
  private let log: Logger
  private let state: Mutex<State> = Mutex(State())

  init(disk: any DiskPort, directories: [String], log: Logger) { (self.disk, self.directories, self.log) = (disk, directories, log) }

  func save(_ copy: SchemaCopy, as name: String) {
    self.state.withLock { state in
      state.unsaved[Self.prefix + name + Self.suffix] = copy
      _ = self.writeUnsaved(&state)
    }
  }

  func review(against present: RegistryState?) -> [String] {
    self.state.withLock { state in
      if !state.isLoaded { self.load(&state) }
      var warnings: [String] = self.writeUnsaved(&state)
      for (path, copy) in state.saved.sorted(by: { $0.key < $1.key }) {
        let missing: [String]? = present.flatMap { copy?.missingParts(in: $0) }
        if missing == [], (try? self.disk.removeFile(path)) != nil {
          self.log.info("schema registry removed a copy that its topic contains again", metadata: ["path": "\(path)"])
        }
        if missing == [] || self.isGone(path) {
          state.saved.removeValue(forKey: path)
          continue
        }
        let lack: String = missing?.first.map { " lacks \($0)" + (missing?.count == 1 ? "" : " and others") } ?? " has lost schemas"
        let size: String = copy.map { " (versions: \($0.versionCount))" } ?? ""
        warnings.append(
          "\(TopicName.schemas)\(lack); a broker saved a copy in \(path)\(size). Restore it with `apus produce \(TopicName.schemas) "
            + "--json --no-schema < FILE`, on the source if this cluster mirrors the topic. Or delete the file to give it up")
      }
      return warnings
    }
  }

  private func isGone(_ path: String) -> Bool {
    do throws(DiskError) { return try self.disk.kind(of: path) == nil } catch { return false }
  }

  private func load(_ state: inout State) {
    state.isLoaded = true
    for directory in self.directories {
      for entry in (try? self.disk.list(directory)) ?? [] where entry.name.hasPrefix(Self.prefix) && entry.name.hasSuffix(Self.suffix) {
        let path: String = directory + "/" + entry.name
        let lines: [UInt8]? = try? SmallFile.read(path, on: self.disk)
        state.saved.updateValue(lines.flatMap { SchemaCopy(lines: $0, md5: BuiltInRegistry.md5) }, forKey: path)
      }
    }
  }

  /// Returns a warning for each copy that no directory accepts.
  private func writeUnsaved(_ state: inout State) -> [String] {
    var warnings: [String] = []
    for (name, copy) in state.unsaved {
      do throws(DiskError) {
        let path: String = try self.write(copy.lines, as: name)
        (state.saved[path], state.unsaved[name]) = (copy, nil)
        self.log.warning("schema registry saved the schemas that its topic may have lost", metadata: ["path": "\(path)"])
      } catch {
        warnings.append("a broker cannot save the schemas that \(TopicName.schemas) has lost, so do not restart it: \(error)")
      }
    }
    return warnings
  }

  private func write(_ lines: [UInt8], as name: String, at index: Int = 0) throws(DiskError) -> String {
    let directory: String = self.directories[index]
    do throws(DiskError) {
      try SmallFile.replace(directory + "/" + name, with: lines, on: self.disk)
      try self.disk.syncDirectory(directory)
    } catch {
      guard index + 1 < self.directories.count else { throw error }
      return try self.write(lines, as: name, at: index + 1)
    }
    return directory + "/" + name
  }
}
