import AccessControl

/// Recognizes both forms in which Java clients ask for the IAM login of Amazon MSK.
package enum MSKProperties {
  package static let mechanism: String = "AWS_MSK_IAM"
  package static let handlerKeys: [String] = ["sasl.login.callback.handler.class", "sasl.client.callback.handler.class"]

  /// The options of the login module. Nil for any other login.
  package static func options(_ lookup: (String) -> String?) throws(SASLError) -> [String: String]? {
    let name: String = Text.trimmed(lookup("sasl.mechanism") ?? lookup("sasl.mechanisms") ?? "").uppercased()
    let hasHandler: Bool = Self.handlerKeys.contains { Text.trimmed(lookup($0) ?? "").hasPrefix("software.amazon.msk.auth.iam.") }
    guard name == Self.mechanism || name == "OAUTHBEARER" && hasHandler else { return nil }
    guard let text = lookup("sasl.jaas.config"), !Text.trimmed(text).isEmpty else { return [:] }
    var parser: JAASParser = JAASParser(text)
    do { return Dictionary(try parser.singleModule().options.map { ($0.key.text, $0.value.revealedText) }) { $1 } } catch {
      throw SASLError("sasl.jaas.config, \(error)")
    }
  }
}
