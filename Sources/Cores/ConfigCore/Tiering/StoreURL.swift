/// The location of an object store: `s3://bucket/prefix` or `file:///path`.
public struct StoreURL: Sendable, Hashable, CustomStringConvertible {
  /// Why a text is no store URL. It never quotes the text, which may hold a secret.
  public struct Problem: Error, Sendable, Hashable, CustomStringConvertible {
    public let description: String
  }

  /// S3 limits a whole key to 1,024 bytes.
  private static let byteCountMax: Int = 768

  /// Nil for a directory.
  public let bucket: String?
  /// The prefix or the directory, without a slash at either end. A prefix can be empty.
  public let path: String

  public init(_ text: String) throws(Problem) {
    func require(_ condition: Bool, _ problem: String) throws(Problem) { if !condition { throw Problem(description: problem) } }
    let text: String = trimmed(text)
    let isS3: Bool = text.lowercased().hasPrefix("s3://")
    try require(!text.lowercased().hasPrefix("http"), "it must be s3://bucket/prefix; the server's address is set as the S3 endpoint")
    try require(isS3 || text.lowercased().hasPrefix("file:///"), "it must be s3://bucket/prefix, or file:///path with an absolute path")
    try require(!isS3 || !text.contains("@"), "it must not hold credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
    try require(
      !text.unicodeScalars.contains { $0.value < 0x20 || (0x7F..<0xA0).contains($0.value) || "?#%\\".unicodeScalars.contains($0) },
      "it must not contain ?, #, %, \\ or a control character")
    try require(text.utf8.count <= Self.byteCountMax, "it must not be longer than \(Self.byteCountMax) bytes")
    var parts: [String] = text.utf8.split(separator: UInt8(ascii: "/")).dropFirst().map { String(decoding: $0, as: UTF8.self) }
    try require(!parts.contains { $0 == "." || $0 == ".." }, "its path must not contain . or .. as a component")
    try require(!parts.isEmpty && !text.lowercased().hasPrefix("s3:///"), isS3 ? "it names no bucket" : "it names no directory")
    let bucket: String? = isS3 ? parts.removeFirst() : nil
    try require(
      (bucket ?? "").allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-._".contains($0)) },
      "a bucket name has only letters, digits, '-', '.' and '_'; the server's address is set as the S3 endpoint")
    (self.bucket, self.path) = (bucket, parts.joined(separator: "/"))
  }

  /// The normalized URL, without a trailing slash.
  public var description: String { (self.bucket.map { "s3://" + $0 } ?? "file://") + (self.path.isEmpty ? "" : "/" + self.path) }
}
