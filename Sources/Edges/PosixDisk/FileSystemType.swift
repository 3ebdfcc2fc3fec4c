import CPosix

/// The Linux file systems that the broker treats specially, by their magic numbers in statfs(2).
enum FileSystemType: UInt32 {
  case ext4 = 0xEF53
  case xfs = 0x5846_5342
  case tmpfs = 0x0102_1994
  case nfs = 0x6969
  case cifs = 0xFF53_4D42
  case smb2 = 0xFE53_4D42

  /// Nil for any other file system.
  init?(at path: String) { self.init(rawValue: apus_file_system_type(path)) }

  /// `syncfs` reads writeback errors from the descriptor's own superblock. A stacked file system such as overlayfs records none there.
  var reportsSyncErrors: Bool { self == .ext4 || self == .xfs || self == .tmpfs }

  /// `flock` already takes a byte-range lock on the server, and a second one could conflict with it.
  var emulatesFlock: Bool { self == .nfs || self == .cifs || self == .smb2 }
}
