import ClusterAdmin
import KafkaClient
import Mirrors
import Wire

/// The doctor's findings about mirrors. None where the cluster or the user cannot describe them.
enum MirrorCheck {
  static func all(_ configuration: ClientConfiguration) async -> [Finding] {
    let report: MirrorReport? = try? await ClusterCommand.withAdmin(configuration) { try await MirrorReport($0) }
    return (report?.mirrors ?? []).compactMap { mirror in
      let subject: String = "mirror \(mirror.link.name)"
      if let problem = MirrorReport.problems(of: mirror).first { return .bad(subject, problem, fix: "see `apus mirror status`") }
      // `FeatureCheck` has warned of these.
      guard !mirror.isPaused, mirror.gaps.isEmpty else { return nil }
      return .good(subject, "has \(mirror.topics.count) topic(s) and no problem")
    }
  }
}
