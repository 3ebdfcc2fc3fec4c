import AccessControl
import CommandSupport

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// Writes files into a new or empty directory. It replaces nothing, and removes what it created if a write fails.
enum PrivateDirectory {
  struct File {
    let path: String
    fileprivate let content: Secret
    fileprivate let mode: mode_t

    init(_ path: String, text: String) { (self.path, self.content, self.mode) = (path, Secret(text), 0o644) }
    init(_ path: String, secret: Secret) { (self.path, self.content, self.mode) = (path, secret, 0o600) }
  }

  /// - Parameter directory: an absolute path.
  static func write(_ files: [File], to directory: String) throws {
    guard Descriptor.names(in: directory)?.allSatisfy({ [".", "..", "lost+found"].contains($0) }) != false else {
      throw CommandFailure("\(directory) is not empty. Choose a new directory: existing keys are never overwritten.")
    }
    var (created, path): ([String], String) = ([], "")
    do {
      for file in files {
        path = ""
        for component in "\(directory)/\(file.path)".split(separator: "/").dropLast() {
          path += "/\(component)"
          if Descriptor.isDirectory(path) { continue }
          guard mkdir(path, path.hasPrefix(directory) ? 0o700 : 0o755) == 0 else { throw SystemFailure(number: errno) }
          created.append(path)
        }
        path = "\(directory)/\(file.path)"
        let descriptor = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, file.mode)
        guard descriptor >= 0 else { throw SystemFailure(number: errno) }
        defer { Descriptor.close(descriptor) }
        created.append(path)
        try file.content.revealedBytes.withUnsafeBytes { try Descriptor.writeAll($0, to: descriptor) }
        guard fsync(descriptor) == 0 else { throw SystemFailure(number: errno) }
      }
    } catch {
      for path in created.reversed() { remove(path) }
      throw CommandFailure("cannot create \(path): \(error)")
    }
  }
}
