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
  /// Decodes UTF-8, UTF-16 with a byte order mark, or else Latin-1, the encoding of Java's properties files. `-` is standard input.
  package static func text(ofFile path: String) throws(CommandFailure) -> String {
    let bytes: [UInt8]
    do { bytes = try Descriptor.readAll(path == "-" ? "/dev/stdin" : path, byteCountMax: 4 << 20) } catch {
      throw CommandFailure("cannot read \(path): \(error)")
    }
    if bytes.starts(with: [0xFF, 0xFE]) || bytes.starts(with: [0xFE, 0xFF]) {
      let units = stride(from: 2, to: bytes.count - 1, by: 2).map { UInt16(bytes[$0]) << 8 | UInt16(bytes[$0 + 1]) }
      return String(decoding: bytes[0] == 0xFE ? units : units.map { $0.byteSwapped }, as: UTF16.self)
    }
    guard !bytes.contains(0) else { throw CommandFailure("\(path) is not a text file; save it as UTF-8") }
    let body = bytes.dropFirst(bytes.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0)
    // Line by line, so that a Latin-1 comment does not change a UTF-8 value.
    return body.split(separator: 0x0A, omittingEmptySubsequences: false).map { line in
      String(validating: line, as: UTF8.self) ?? String(decoding: line.map { UInt16($0) }, as: UTF16.self)
    }.joined(separator: "\n")
  }

  /// The file's only line. Spaces are part of the secret.
  package static func read(file path: String) throws(CommandFailure) -> Secret {
    let lines = try Self.text(ofFile: path).utf8.split { $0 == 0x0A || $0 == 0x0D }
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
