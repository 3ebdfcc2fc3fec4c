import AccessControl

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// Reads passwords and the files that hold them. No secret is accepted as an argument, where other users could see it.
package enum SecretInput {
  /// The file's only line. Spaces are part of the secret.
  package static func read(file path: String) throws(CommandFailure) -> Secret {
    let lines = try TextFile.read(path).utf8.split { $0 == 0x0A || $0 == 0x0D }
    guard lines.count == 1 else { throw CommandFailure("\(path) must contain one line with the secret, but has \(lines.count)") }
    return Secret(bytes: Array(lines[0]))
  }

  /// Asks on the terminal, without echo. Nil if there is none. Standard input stays free for records.
  package static func prompt(_ label: String) -> Secret? {
    guard StandardError.isTerminal, let terminal = try? Descriptor.open("/dev/tty") else { return nil }
    Descriptor.close(terminal)
    guard let line = getpass(label) else { return nil }
    let secret = Secret(String(cString: line))
    // getpass turns off signals, so Ctrl-C arrives as a character.
    if secret.revealedBytes.contains(0x03) { exit(130) }
    return secret
  }
}
