import AccessControl
import ArgumentParser
import BuildInfo
import ClusterAdmin
import CommandSupport
import Console
import FoundationEssentials
import JSON
import KafkaClient

/// `apus debug`
struct DebugCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "debug", abstract: "Collect diagnostics.",
    discussion: "Exit codes: 0 success; 1 failure, with the reason on stderr; 64 usage error.",
    subcommands: [DebugBundle.self])
}

/// `apus debug bundle`
struct DebugBundle: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "bundle",
    abstract: "Write a support archive for the cluster and the local node, without record data.",
    discussion: """
      The archive contains the output of `cluster status`, `cluster leaders`, `group describe` and `doctor`, the cluster events and \
      the broker configs. It also contains the local node's metrics, readiness and flight recordings.

      Names of topics, groups, users, clients and hosts are replaced with consistent pseudonyms unless you pass --names. Records and \
      secrets are never included. The archive is a .tar.gz of text files: review it before you share it.

      Exit codes: 0 archive written (about.txt lists anything missing); 1 cannot write the archive; 64 usage error.
      """)

  private static let groupsMax = 100

  @Option(name: .long, help: ArgumentHelp("The file to write. Default: apus-debug-<time>.tar.gz.", valueName: "file")) var output: String?
  @Option(name: .long, help: ArgumentHelp("The data directory of the node on this machine.", valueName: "dir")) var data = "./apus-data"
  @Option(name: .long, help: ArgumentHelp("The local node's http.listener. Default: 127.0.0.1:9644.", valueName: "host:port"))
  var http: ListenArgument?
  @Option(name: .long, help: ArgumentHelp("The CAs to trust for HTTPS. Default: those for the brokers.", valueName: "file"))
  var httpCa: String?
  @Option(name: .long, help: ArgumentHelp("The node's http.metrics.token.", valueName: "file")) var metricsTokenFile: String?
  @Flag(name: .long, help: "Keep the real names of topics, groups, users, clients and hosts.") var names = false
  @OptionGroup var client: ClientOptions

  func run() async throws {
    let now = WallClock.milliseconds()
    let stamp = String(TimeArgument.text(milliseconds: now).filter { $0 != ":" && $0 != "-" }.prefix { $0 != "." })
    let path = self.output ?? "apus-debug-\(stamp).tar.gz"
    var gathering = Gathering()
    let configuration = try self.client.configuration()
    await self.gatherCluster(configuration, into: &gathering)
    try await self.gatherNode(configuration, into: &gathering)
    let findings = MachineCheck.all(data: self.data) + (await ClusterCheck.all(configuration))
    gathering.files.append(("doctor.txt", .text(findings.flatMap(\.lines).joined(separator: "\n") + "\n")))

    var archive = Archive(folder: "apus-debug-\(stamp)", time: now / 1000)
    var about = "apus \(BuildInfo.versionAndCommit), \(TimeArgument.text(milliseconds: now))\n\(Self.machine)\n"
    for missing in gathering.missing { about += "not collected: \(missing)\n" }
    gathering.files.insert(("about.txt", .text(about)), at: 0)
    for (_, contents) in gathering.files {
      switch contents {
      case .text(let text): gathering.pseudonyms.learn(from: text)
      case .document(let value): gathering.pseudonyms.learn(from: value)
      }
    }
    for (name, contents) in gathering.files {
      switch contents {
      case .text(let text): archive.add(name, Array((self.names ? text : gathering.pseudonyms.hide(in: text)).utf8))
      case .document(let value): archive.add(name, (self.names ? value : gathering.pseudonyms.hide(in: value)).bytes)
      }
    }
    do { try Descriptor.create(path, archive.compressed()) } catch { throw CommandFailure("\(path) cannot be written: \(error)") }
    for missing in gathering.missing { StandardError.line("Not collected: \(missing)") }
    var output = StandardOutput()
    output.line(path)
  }

  private enum Contents {
    case text(String)
    case document(JSONValue)
  }

  private struct Gathering {
    var files: [(name: String, contents: Contents)] = []
    var missing: [String] = []
    var pseudonyms = Pseudonyms()

    mutating func add(_ name: String, _ get: () async throws -> Contents) async {
      do { self.files.append((name, try await get())) } catch { self.missing.append("\(name): \(error)") }
    }
  }

  // MARK: Gathering

  private func gatherCluster(_ configuration: ClientConfiguration, into gathering: inout Gathering) async {
    let answers = ConsoleAnswers(configuration)
    let admin = answers.admin
    let cluster: ClusterDescription
    do throws(KafkaError) { cluster = try await admin.describeCluster(includingFenced: true) } catch {
      gathering.missing.append("cluster state: \(error)")
      return await answers.close()
    }
    gathering.pseudonyms.add(cluster.brokers.map(\.address.host).filter { $0 != "localhost" && !$0.hasPrefix("127.") }, as: "host")
    gathering.pseudonyms.add(cluster.brokers.compactMap(\.rack), as: "rack")
    let topics = (try? await admin.describeTopics().compactMap { try? $0.get().name }) ?? []
    gathering.pseudonyms.add(topics.sorted(), as: "topic")
    let groups = ((try? await admin.listGroups()) ?? []).map(\.name)
    gathering.pseudonyms.add(groups, as: "group")

    let questions: [(String, ConsoleQuestion)] = [
      ("status", .status), ("leaders", .leaders), ("topics", .topics), ("events", .events(limit: 5_000)), ("groups", .groups),
    ]
    for (name, question) in questions {
      await gathering.add("cluster/\(name).json") { .document(try await answers.answer(question, registry: nil)) }
    }
    // The first listing can fail or miss a group, for example while a coordinator loads.
    for case ("cluster/groups.json", .document(let listing)) in gathering.files {
      gathering.pseudonyms.learn(fromListing: listing, as: "group")
    }
    for (number, group) in groups.prefix(Self.groupsMax).enumerated() {
      do {
        let description = try await admin.describeGroup(group)
        gathering.pseudonyms.add(description.members.map(\.clientID), as: "client")
        // An id that the broker gave begins with the client's.
        gathering.pseudonyms.add(description.members.map(\.id), as: "member")
        gathering.pseudonyms.add(description.members.map { $0.host.filter { $0 != "/" } }.filter { !$0.hasPrefix("127.") }, as: "host")
      } catch {
        // The names of its members could not be hidden.
        gathering.missing.append("cluster/groups/\(number + 1).json: \(error)")
        continue
      }
      await gathering.add("cluster/groups/\(number + 1).json") { .document(try await answers.answer(.group(group), registry: nil)) }
    }
    for broker in cluster.brokers where broker.isFenced != true {
      await gathering.add("cluster/brokers/\(broker.id).json") {
        .document(.object(try await admin.describeConfigs(.broker(broker.id)).map { entry in
          (entry.name, entry.isSensitive ? .string("(secret)") : entry.value.map(JSONValue.string) ?? .null)
        }))
      }
    }
    await answers.close()
  }

  private func gatherNode(_ configuration: ClientConfiguration, into gathering: inout Gathering) async throws {
    let tls = try self.httpCa.map { try ClientTLS(trustFile: $0) } ?? configuration.tls
    let login = try HTTPQuestion.authorization(configuration.sasl)
    let token = try self.metricsTokenFile.map { Secret("Bearer " + (try SecretInput.read(file: $0)).revealedText) }
    let address = BrokerAddress(host: self.http?.host ?? "127.0.0.1", port: self.http?.port ?? 9644)
    for (name, path) in [("metrics.txt", "/metrics?by=topic"), ("readyz.json", "/readyz"), ("flight-now.log", "/flight")] {
      await gathering.add("node/\(name)") {
        let body = try await HTTPQuestion.get(
          path, from: address, isDefault: self.http == nil, tls: tls, authorization: name == "metrics.txt" ? token : login)
        return .text(String(decoding: body, as: UTF8.self))
      }
    }
    let recordings = (Descriptor.names(in: self.data) ?? []).filter { $0.hasPrefix(Recording.filePrefix) }.sorted()
    for name in recordings {
      await gathering.add("node/\(name)") {
        .text(String(decoding: try Descriptor.readAll("\(self.data)/\(name)", byteCountMax: 256 << 20), as: UTF8.self))
      }
    }
  }

  private static var machine: String {
    let system = ProcessInfo.processInfo
    return "\(system.operatingSystemVersionString), \(system.processorCount) CPUs, \(Readable.bytes(Int64(system.physicalMemory)))"
  }
}
