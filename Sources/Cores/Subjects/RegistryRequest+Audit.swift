import JSON

extension RegistryRequest {
  /// What the request would change, for the audit log. It leaves out schemas, whose rules and defaults may hold secrets.
  public var change: (operation: String, subject: String, details: [String])? {
    guard case .success(.change(let change)) = self.route else { return nil }
    func setting(_ key: String) -> [String] { if case .string(let text)? = (try? self.json())?[key] { ["\(key)=\(text)"] } else { [] } }
    let flags: [String] = ["permanent", "force"].filter { self.flag($0) }
    switch change {
    case .register(let subject): return ("RegisterSchema", subject.description, [])
    case .deleteSubject(let subject): return ("DeleteSubject", subject.description, flags)
    case .deleteVersion(let key):
      return (
        "DeleteSchemaVersion", key.subject.description, [key.number == VersionKey.latest ? "latest" : "version=\(key.number)"] + flags
      )
    case .deleteContext(let subject): return ("DeleteSchemaContext", subject.description, [])
    case .setConfig(let subject): return ("SetSubjectConfig", subject.description, setting("compatibility"))
    case .deleteConfig(let subject): return ("DeleteSubjectConfig", subject.description, [])
    case .setMode(let subject): return ("SetSubjectMode", subject.description, setting("mode") + flags)
    case .deleteMode(let subject): return ("DeleteSubjectMode", subject.description, [])
    }
  }
}
