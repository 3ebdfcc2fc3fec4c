import ArgumentParser
import Server

/// The arguments that `apus start` and `apus config check` share.
struct NodeOptions: ParsableArguments {
  @Option(name: .long, help: ArgumentHelp("A file or pipe in Kafka's server.properties format; - is stdin.", valueName: "file"))
  var config: String?
  @Option(name: .long, help: ArgumentHelp("The data directory (log.dirs).", valueName: "dir"))
  var data: String?
  @Option(name: .long, help: ArgumentHelp("The address to listen on (listeners); port 0 picks a free one.", valueName: "host:port"))
  var listen: String?
  @Option(name: .customLong("set"), help: ArgumentHelp("Override one configuration key; may be repeated.", valueName: "key=value"))
  var overrides: [String] = []

  @Option(
    name: .customLong("cluster-id"),
    help: ArgumentHelp("The cluster ID. A new data directory is formatted with it.", valueName: "id"))
  var clusterID: String?
  @Flag(
    name: .long,
    help: ArgumentHelp(
      "Bootstrap a cluster with this node as the only voter, if the data directory is new and no other bootstrap server has a quorum."))
  var standalone: Bool = false

  var runner: NodeRunner {
    NodeRunner(
      config: self.config, overrides: self.overrides, data: self.data, listen: self.listen, clusterID: self.clusterID,
      standalone: self.standalone)
  }
}
