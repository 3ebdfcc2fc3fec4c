import Compression

/// A .tar.gz of small files, in POSIX's ustar format (pax, "ustar Interchange Format").
package struct Archive {
  /// Everything lies in one folder of this name.
  let folder: String
  private let time: Int64
  private var bytes: [UInt8] = []

  /// - Parameter time: of all files, in seconds since 1970.
  package init(folder: String, time: Int64) { (self.folder, self.time) = (folder, time) }

  package mutating func add(_ name: String, _ contents: [UInt8]) {
    var header = [UInt8](repeating: 0, count: 512)
    func put(_ text: String, at offset: Int) { header.replaceSubrange(offset..<(offset + text.utf8.count), with: text.utf8) }
    func octal(_ value: Int64, digits: Int) -> String {
      let text = String(value, radix: 8)
      return String(repeating: "0", count: max(0, digits - text.count)) + text
    }
    put("\(self.folder)/\(name)", at: 0)
    put("0000644", at: 100)
    put("0000000", at: 108)
    put("0000000", at: 116)
    put(octal(Int64(contents.count), digits: 11), at: 124)
    put(octal(self.time, digits: 11), at: 136)
    // The checksum counts its own field as spaces.
    put("        ", at: 148)
    put("0", at: 156)
    put("ustar\u{0}00", at: 257)
    let sum = header.reduce(Int64(0)) { $0 + Int64($1) }
    put(octal(sum, digits: 6) + "\u{0} ", at: 148)
    self.bytes += header
    self.bytes += contents
    self.bytes += [UInt8](repeating: 0, count: (512 - contents.count % 512) % 512)
  }

  package func compressed() throws(CompressionError) -> [UInt8] {
    var output: [UInt8] = []
    let whole = self.bytes + [UInt8](repeating: 0, count: 1024)
    let result = whole.withUnsafeBytes { bytes in
      Result { () throws(CompressionError) in try Compressor().compress(bytes, codec: .gzip, into: &output) }
    }
    try result.get()
    return output
  }
}
