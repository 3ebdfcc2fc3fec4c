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
    case let error as IOError: String(cString: strerror(error.errnoCode))
    case SocketAddressError.unknown, is SocketAddressError.UnknownHost: "no such host"
    default: "\(error)"
    }
  }
}
