import NIOCore

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// Describes socket errors for logs and error messages.
public enum SocketErrorText {
  public static func reason(_ error: any Error) -> String {
    switch error {
    case let error as IOError: Self.message(for: error.errnoCode)
    case SocketAddressError.unknown, is SocketAddressError.UnknownHost: "no such host"
    default: "\(error)"
    }
  }

  /// The system's own words for an error number.
  private static func message(for code: Int32) -> String {
    var buffer = [CChar](repeating: 0, count: 256)
    guard strerror_r(code, &buffer, buffer.count) == 0 else { return "error \(code)" }
    return String(decoding: buffer.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
  }
}
