import AccessControl
import JSON

/// An ACL as a table row and as JSON.
package enum AclReport {
  package static let titles: [String] = ["PERMISSION", "PRINCIPAL", "HOST", "OPERATION", "RESOURCE", "NAME", "PATTERN"]
  private static let keys: [String] = ["permission", "principal", "host", "operation", "resourceType", "name", "patternType"]

  package static func row(_ acl: AclBinding) -> [String] {
    [
      acl.permission.name, "\(acl.principal)", acl.host, acl.operation.name, acl.pattern.resourceType.name, acl.pattern.name,
      acl.pattern.patternType.name,
    ]
  }

  package static func json(_ acl: AclBinding) -> JSONValue { .object(zip(Self.keys, Self.row(acl)).map { ($0, .string($1)) }) }
}
