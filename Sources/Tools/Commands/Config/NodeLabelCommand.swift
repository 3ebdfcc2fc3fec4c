import ArgumentParser
import ClusterAdmin
import CommandSupport
import FoundationEssentials

/// `apus node-label`, for the Helm chart. Before Kubernetes 1.35, a pod cannot see its zone without asking the API server.
package struct NodeLabelCommand: ParsableCommand {
  package static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "node-label", abstract: "Print a label of a Kubernetes node.", shouldDisplay: false)

  @Argument(help: "The node's name.") var node: String
  @Argument(help: "The label's key.") var label: String
  @Option(help: "The directory with the service account's token and ca.crt.") var account: String

  package init() {}

  package func run() throws {
    var output: StandardOutput = StandardOutput()
    output.line(try KubernetesNode(self.node, account: self.account, environment: ProcessInfo.processInfo.environment).label(self.label))
  }
}
