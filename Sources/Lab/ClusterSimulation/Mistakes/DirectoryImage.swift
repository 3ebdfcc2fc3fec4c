import Environment
import Storage
import VirtualWorld

/// The files of a directory at one instant, as a volume snapshot has them.
struct DirectoryImage: Sendable {
  private var directories: [String] = []
  private var files: [(path: String, bytes: [UInt8])] = []

  init(of path: String, on disk: FaultyDisk) { self.add(path, as: "", disk) }

  private mutating func add(_ path: String, as name: String, _ disk: FaultyDisk) {
    if let bytes = disk.contents(of: path) { return self.files.append((name, bytes)) }
    self.directories.append(name)
    for child in disk.names(in: path) { self.add("\(path)/\(child)", as: "\(name)/\(child)", disk) }
  }

  /// Replaces the text `old` in the file `name`.
  mutating func edit(_ name: String, _ old: String, to new: String) {
    guard let index = self.files.firstIndex(where: { $0.path == "/\(name)" }) else { return }
    self.files[index].bytes = Array(String(decoding: self.files[index].bytes, as: UTF8.self).replacing(old, with: new).utf8)
  }

  /// Creates `path` with these files, durably.
  func write(to path: String, on disk: FaultyDisk) throws(DiskError) {
    for directory in self.directories { try disk.createDirectory(path + directory) }
    for file in self.files {
      let handle = try disk.open(path + file.path, .createNew)
      try SmallFile.write(file.bytes, to: handle, at: 0)
      try handle.sync()
    }
    for directory in self.directories { try disk.syncDirectory(path + directory) }
    try disk.syncDirectory(".")
  }
}
