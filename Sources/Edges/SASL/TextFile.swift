#if canImport(Glibc)
  import Glibc
#else
  import Darwin
#endif

/// Reads a JAAS file, a key set or a token.
enum TextFile {
  static let byteCountMax: Int = 4 << 20

  static func read(_ path: String) throws(SASLError) -> String {
    func failure(_ cause: String) -> SASLError { SASLError("cannot read \(Text.quoted(path)): \(cause)") }
    guard let file = fopen(path, "re") else { throw failure(String(cString: strerror(errno))) }
    defer { fclose(file) }
    var bytes: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: 16_384)
    while feof(file) == 0 {
      let count = fread(&chunk, 1, chunk.count, file)
      guard ferror(file) == 0 else { throw failure(String(cString: strerror(errno))) }
      bytes += chunk[..<count]
      guard bytes.count <= self.byteCountMax else { throw failure("the file is larger than \(self.byteCountMax >> 20) MiB") }
    }
    guard let text = String(validating: bytes, as: UTF8.self) else { throw failure("the file is not UTF-8 text") }
    return text
  }
}
