/// Identifies this build.
package enum BuildInfo {
  package static let version: String = "0.4.0"

  /// The output of `--version`. Never inlined, so that a new commit recompiles only this target.
  package static var versionAndCommit: String {
    @inline(never) @_semantics("optimize.no.crossmodule") get { "\(self.version) (commit \(sourceCommit()))" }
  }
}
