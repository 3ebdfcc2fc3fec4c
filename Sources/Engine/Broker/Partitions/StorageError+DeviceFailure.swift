import Environment
import Storage

extension StorageError {
  /// A segment cannot be opened because its disk has failed or was remounted read-only. No later append would succeed, and no sync would
  /// be attempted that could reveal the failure.
  var isDeviceFailureOnOpen: Bool {
    guard case .disk(let error) = self else { return false }
    return error.operation == "open" && (error.kind == .io || error.kind == .readOnly)
  }
}
