import ArgumentParser

/// The values that kcat, rpk and kafka-console-consumer give to the options of `apus consume`. Where they disagree, it is an error.
enum ConsumeSpellings {
  private static let earliest: [String] = ["beginning", "start", "earliest", "oldest"]
  private static let latest: [String] = ["end", "latest", "newest"]

  /// The words that replace the option and its value, or nil to keep them.
  static func replacement(of use: CommandTranslation.Use, _ value: String) throws -> [String]? {
    switch use.name {
    case "--offset" where use.typed == "-o" && value.hasPrefix("+"):
      throw ValidationError("-o +N is ambiguous: kcat counts from 0, and rpk from the earliest offset. Use --offset N to count from 0.")
    case "--offset" where Int64(value) == nil: return try self.start(value)
    // In kcat, -1 means all partitions, or no limit.
    case "--partition" where use.typed == "-p" && value == "-1": return []
    case "--count" where use.typed != "--count" && value == "-1": return []
    case "--partition" where value.contains(","):
      return value.split(separator: ",", omittingEmptySubsequences: false).flatMap { ["--partition", String($0)] }
    case "--count" where ["-n", "-c", "--num"].contains(use.typed) && Int(value) == 0:
      throw ValidationError("\(use.typed) 0 is ambiguous. Omit it to read without a limit, or use --count 0 to read nothing.")
    case "--bootstrap" where use.typed == "-b" && ["range", "roundrobin", "sticky", "cooperative-sticky"].contains(value):
      throw ValidationError("-b is the broker's address, not rpk's balancer. Use --group-protocol, or --bootstrap for a host of this name.")
    case "--format" where use.typed == "-f":
      do { _ = try RecordFormat(value, mayBeRpk: true) } catch { throw ValidationError("\(error).") }
      return ["--format=\(value)"]
    case "--isolation-level": return try self.isolation(value, option: use.name)
    default: return nil
    }
  }

  static func isolation(_ value: String, option: String) throws -> [String] {
    if value == "read_committed" || value == "read_uncommitted" { return value == "read_committed" ? ["--read-committed"] : [] }
    throw ValidationError("\(option) must be read_committed or read_uncommitted.")
  }

  private static func start(_ value: String) throws -> [String] {
    if self.earliest.contains(value) { return ["--from-beginning"] }
    if self.latest.contains(value) { return [] }
    if value.hasPrefix("s@") || value.hasPrefix("e@"), let time = UInt64(value.dropFirst(2)) {
      return [value.hasPrefix("s") ? "--from-time" : "--to-time", "@\(time)ms"]
    }
    let ends: [String] = value.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
    if ends.count == 2, ends[0].allSatisfy(\.isNumber), ends[1] == "end" || ends[1].allSatisfy(\.isNumber) {
      let start: [String] = ends[0].isEmpty ? ["--from-beginning"] : ["--offset", ends[0]]
      return ends[1].isEmpty ? start : start + (ends[1] == "end" ? ["--exit-at-end"] : ["--end-offset", ends[1]])
    }
    throw ValidationError(
      "--offset (-o) takes a number, beginning, end, or a range such as 10:20 or :end. Use --from-time and --to-time for times, "
        + "--group for stored offsets, and --json for JSON.")
  }

  /// kcat and rpk start at the earliest offset by default, and Apus at the latest. Returns a note for a user who may expect the former.
  static func checkStart(_ uses: [CommandTranslation.Use]) throws -> String? {
    func has(_ names: String...) -> Bool { uses.contains { names.contains($0.name) || names.contains($0.typed) } }
    let offsets: [String] = uses.filter { $0.name == "--offset" }.compactMap { $0.value }
    let isSearch: Bool = has("--key", "--grep", "--header", "--field", "--to-time", "--end-offset") && !has("--follow")
    if has("-G"), !offsets.isEmpty {
      throw ValidationError("-o does not move a group. Use --from-beginning for a new group, or `apus group reset-offsets`.")
    }
    if offsets.contains(where: self.latest.contains), isSearch || offsets.count > 1 || has("--from-beginning", "--from-time") {
      throw ValidationError("--offset end cannot be used with another start, or in a search without --follow.")
    }
    if isSearch || has("--offset", "--from-beginning", "--from-time") { return nil }
    if has("--group") { return has("-g") ? "a new group reads only new records, unlike in rpk; add --from-beginning to read all." : nil }
    if has("-e") { throw ValidationError("-e needs a start, because Apus starts at the end, unlike kcat. Add -o beginning.") }
    guard has("-C", "-t", "-p", "-n", "-c", "--num", "-f", "-J") else { return nil }
    return "only new records are read, unlike in kcat and rpk; add -o beginning to read all."
  }
}
