import Foundation
import PackagePlugin

/// Runs the target's `write-commit.sh` before every build. The manifest cannot supply the commit, because SwiftPM caches its result.
@main
struct CommitPlugin: BuildToolPlugin {
  func createBuildCommands(context: PluginContext, target: any Target) throws -> [Command] {
    let script: URL = target.directoryURL.appending(path: "write-commit.sh")
    let output: URL = context.pluginWorkDirectoryURL.appending(path: "Generated")
    return [
      .prebuildCommand(
        displayName: "Record the commit", executable: URL(filePath: "/bin/sh"),
        arguments: [script.path, context.package.directoryURL.path, output.path],
        environment: ProcessInfo.processInfo.environment.filter { ["PATH", "HOME", "SOURCE_COMMIT"].contains($0.key) },
        outputFilesDirectory: output)
    ]
  }
}
