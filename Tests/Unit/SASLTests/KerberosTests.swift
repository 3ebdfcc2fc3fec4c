import AccessControl
import Testing

@testable import SASL

/// What needs neither the library nor a KDC. Tests/Security/test_kerberos.py has the rest.
struct KerberosTests {
  static let module: String = "com.sun.security.auth.module.Krb5LoginModule required"
  static let keytabLine: String = "\(module) useKeyTab=true storeKey=true keyTab=\"/k\" principal=\"apus/h@R\""

  private func server(_ line: String?, _ values: [String: String] = [:], file: JAASFile? = nil) throws(SASLError) -> SASLServerSettings {
    try SASLServerSettings(
      listener: "A", lookup: { values[$0] }, mechanismLookup: { $0 == .gssapi && $1 == "sasl.jaas.config" ? line : nil }, jaasFile: file)
  }

  private func kerberos(_ settings: SASLClientSettings) -> KerberosClientSettings? {
    if case .kerberos(let kerberos) = settings.credentials { kerberos } else { nil }
  }

  private func client(_ values: [String: String]) throws -> KerberosClientSettings {
    try #require(self.kerberos(try SASLClientSettings(lookup: { values[$0] })))
  }

  @Test func rulesGiveKafkasResults() throws {
    let rows = try TextFile.read("Tests/Golden/kerberos/name-rules.tsv").split(separator: "\n").map { Text.split(String($0), at: "\t") }
    try #require(rows.count > 100)
    for row in rows.dropFirst() {
      var results = ["invalid"]
      if let rules = try? self.server(Self.keytabLine + ";", ["sasl.kerberos.principal.to.local.rules": row[0]]).kerberos?.rules {
        results = rows[0].dropFirst().map { (try? rules.user(for: $0, defaultRealm: rows[0][0])).map { "=\($0)" } ?? "rejected" }
      }
      #expect(results == Array(row.dropFirst()), "\(row[0])")
    }
  }

  @Test(
    arguments: [
      ("RULE:[1:$2]", "R", "'$2'"), ("RULE:[1:$1]s/a/$1/", "R", "no group"), ("DEFAULT", "", "default_realm"), ("DEFAULT", "R", nil),
      ("RULE:[2:$2]s/(a)(b)/$2/", "", nil),
    ] as [(String, String, String?)])
  func aRuleThatAdmitsNobodyCausesAWarning(rule: String, realm: String, cause: String?) throws {
    let warnings = try KerberosNameRules([rule]).warnings(defaultRealm: realm)
    #expect(warnings.map { $0.contains(cause ?? "") } == (cause == nil ? [] : [true]))
  }

  @Test func aPrincipalCannotPassForAnother() throws {
    for principal in [#"kafka\/host@R"#, #"admin\@R@OTHER"#, #"admin\n@R"#, #"admin\0@R"#, "WELLKNOWN/ANONYMOUS@R"] {
      #expect(throws: SASLError.self) { try KerberosServer.unescaped(principal) }
    }
    #expect(try KerberosServer.unescaped(#"CORP\\bob@R"#) == #"CORP\bob@R"#)
  }

  @Test(arguments: [false, true]) func aJAASFileServesSeveralMechanisms(isFromWindows: Bool) throws {
    let text = """
      KafkaServer {
        \(Self.module)
          useKeytab="TRUE" storeKey=true  // the node
          keyTab="FILE:/k" useTicketCache=false debug=true
          principal="apus/h@R";
        \(plainModule) required username=n password=p user_a=b;
      };
      Client { \(Self.module) useKeyTab=true keyTab="/zookeeper" principal=z; };
      """
    let file = try JAASFile(parsing: isFromWindows ? "\u{FEFF}" + text.replacing("\n", with: "\r\n") : text)
    let settings = try self.server(nil, ["sasl.enabled.mechanisms": "gssapi,PLAIN"], file: file)
    #expect(try settings.kerberos == self.server(Self.keytabLine + ";").kerberos && settings.kerberos?.keytab.path == "/k")
    #expect(settings.plainUsers == [ExactName("a"): Secret("b")])
    let login = try SASLClientSettings(
      listener: "A", mechanism: .gssapi, lookup: { _ in nil }, mechanismLookup: { _, _ in nil }, jaasFile: file)
    #expect(self.kerberos(login) == KerberosClientSettings(principal: "apus/h@R", keytab: "/k", serviceName: "apus"))
  }

  /// Without a list of users, PLAIN would admit every SCRAM user.
  @Test func theKerberosModuleDoesNotStandInForPlain() throws {
    let file = try JAASFile(parsing: "KafkaServer { \(Self.keytabLine); };")
    let error = try #require(throws: SASLError.self) { try self.server(nil, ["sasl.enabled.mechanisms": "GSSAPI,PLAIN"], file: file) }
    #expect(error.description.contains("PLAIN has no login module"))
  }

  @Test(
    arguments: [
      (nil, "sasl.enabled.mechanisms"), ("\(plainModule) required;", "Krb5LoginModule"),
      ("\(module) keyTab=k principal=p;", "useKeyTab=true"),
      ("\(module) useKeyTab=true;", "principal"), ("\(module) useTicketCache=true principal=p;", "keyTab"),
      ("\(keytabLine) ticketCache=c;", "useTicketCache=true"),
    ] as [(String?, String)])
  func aBadListenerModuleIsNamed(line: String?, cause: String) throws {
    #expect(try #require(throws: SASLError.self) { try self.server(line) }.description.contains(cause))
  }

  @Test func javaAndLibrdkafkaPropertiesAgree() throws {
    let keytab = KerberosClientSettings(principal: "apus/h@R", keytab: "/k", serviceName: "s")
    #expect(try self.client(["sasl.jaas.config": Self.keytabLine + " serviceName=s;"]) == keytab)
    let native = ["sasl.kerberos.keytab": "/k", "sasl.kerberos.principal": "apus/h@R", "sasl.kerberos.service.name": "s"]
    #expect(try self.client(native) == keytab)
    let cache = KerberosClientSettings(ticketCache: nil, serviceName: "kafka")
    #expect(try self.client(["sasl.jaas.config": "\(Self.module) useTicketCache=true renewTGT=true;"]) == cache)
    #expect(try self.client(["sasl.mechanisms": "GSSAPI"]) == cache)
  }

  @Test(
    arguments: [
      ([:], "sasl.mechanism is not set"),
      (["sasl.jaas.config": "\(scramModule) required username=a password=b;"], "sasl.mechanism is not set"),
      (["sasl.jaas.config": "\(keytabLine) isInitiator=false;"], "isInitiator"),
      (["sasl.jaas.config": "\(module);"], "useTicketCache=true"),
      (["sasl.jaas.config": "\(keytabLine) serviceName=a;", "sasl.kerberos.service.name": "b"], "serviceName 'a'"),
      (["sasl.kerberos.keytab": "/k"], "sasl.kerberos.principal"),
      (["sasl.mechanism": "GSSAPI", "sasl.kerberos.ticket.renew.jitter": "5%"], "must be a number"),
    ] as [([String: String], String)])
  func badClientPropertiesAreNamed(values: [String: String], cause: String) throws {
    #expect(try #require(throws: SASLError.self) { try SASLClientSettings(lookup: { values[$0] }) }.description.contains(cause))
  }

  @Test(
    arguments: [
      ("0.8", 1_000, 0.0, 800), ("0.8", 1_000, 1.0, 850), ("0.5f", 1_000, 0.0, 500), ("0.01", 1_000, 0.0, 60), ("0.8", 10, 0.0, 9),
      ("Infinity", 1_000, 1.0, 900), ("-1", 1_000, 0.0, 60), ("0.8", -5, 0.0, 1),
    ] as [(String, Int, Double, Int)])
  func ticketsAreRenewedBeforeTheyExpire(factor: String, lifetime: Int, random: Double, seconds: Int) throws {
    let settings = try self.client(["sasl.mechanism": "GSSAPI", "sasl.kerberos.ticket.renew.window.factor": factor])
    #expect((settings.renewalDelay(lifetime: .seconds(lifetime), random: random) / .seconds(1)).rounded() == Double(seconds))
  }
}
