import AccessControl
import Auditing
import Broker
import Console
import NIOServer

/// The events that do not pass through the broker's router: logins, and requests over HTTP.
extension AuditRecorder {
  func record(_ event: ServerEvent) {
    func login(_ client: ClientContext, _ stage: AuthenticationStage, _ result: AuditResult, _ details: [String]) {
      var who: AuditClient = AuditClient(client)
      if result == .denied, client.principal == .anonymous { who.principal = nil }
      let operation: String = stage == .reauthentication ? "Reauthenticate" : "Login"
      self.record(.logins, by: who, AuditEvent(operation, "listener", client.listener, result: result, details: details))
    }
    switch event {
    case .authenticated(let client, let stage):
      login(
        client, stage, .ok, [client.saslMechanism?.rawValue ?? "TLS"] + (client.principal.isTokenAuthenticated ? ["delegation token"] : []))
    case .authenticationFailed(let client, let stage, let reason): login(client, stage, .denied, [AuditEvent.loginFailure(reason)])
    case .opened, .slow, .closed, .refused, .acceptFailed: break
    }
  }

  func record(_ kind: AuditKind, by user: AclSubject, via: String, _ event: AuditEvent, status: Int) {
    var event: AuditEvent = event
    event.setStatus(status)
    self.record(kind, by: AuditClient(principal: "\(user.principal)", address: user.host, via: via), event)
  }

  /// The brokers record the requests that the console makes for the user, with their details but with the node's address.
  func record(_ question: ConsoleQuestion, by user: AclSubject, status: Int, includesReads: Bool) {
    func note(_ kind: AuditKind, _ operation: String, _ type: String, _ name: String?) {
      self.record(kind, by: user, via: "console", AuditEvent(operation, type, name ?? ""), status: status)
    }
    switch question {
    case .elect(let topic, _): note(.changes, "ElectLeader", "topic", topic)
    case .createTopic(let topic, _, _): note(.changes, "CreateTopic", "topic", topic)
    case .produce(let topic, _, _, _, _): note(.changes, "Produce", "topic", topic)
    case .action(let action, let arguments, isPreview: false):
      let (type, name): (String, String?) = action.resource(arguments)
      note(.changes, "\(action)".prefix(1).uppercased() + "\(action)".dropFirst(), type, name)
    case .records(let query) where includesReads: note(.access, "Fetch", "topic", query.topic)
    case .view(.search, let arguments) where includesReads, .view(.record, let arguments) where includesReads:
      note(.access, "Fetch", "topic", try? arguments.text("topic"))
    case .status, .leaders, .explain, .events, .topics, .topic, .groups, .group, .records, .view, .action: break
    }
  }
}

extension ConsoleAction {
  /// Reads the same argument as the action does, so that a further one cannot disguise the resource.
  fileprivate func resource(_ arguments: ConsoleArguments) -> (type: String, name: String?) {
    switch self {
    case .configureTopic, .addPartitions, .emptyTopic, .deleteTopic: ("topic", try? arguments.text("name"))
    case .resendRecord: ("topic", try? arguments.optionalText("toTopic") ?? arguments.text("topic"))
    case .resetOffsets, .deleteOffsets, .deleteGroup: ("group", try? arguments.text("name"))
    case .createUser, .changePassword, .deleteUser: ("user", try? arguments.text("name"))
    case .createAcl, .deleteAcl: ((try? arguments.text("resourceType"))?.lowercased() ?? "", try? arguments.text("name"))
    case .setQuotas:
      ("quota", (try? arguments.pairs("entity"))?.map { "\($0.name)=\($0.value ?? "<default>")" }.sorted().joined(separator: ","))
    case .subscribe, .unsubscribe: ("client-metrics", try? arguments.text("name"))
    case .registerSchema: ("subject", try? arguments.text("subject"))
    }
  }
}
