/// Fits the defaults of the memory budgets and caches into the process's memory limit. Values that are set stay as they are.
struct MemoryPlan {
  /// For the code, the threads and the state of a small node.
  private static var baseMebibytes: Int { 128 }

  private(set) var loweredDefaults: [(key: String, byteCount: Int)] = []
  private(set) var warning: String?

  init(limit: Int, _ settings: StaticConfig, isTiered: Bool) {
    let queues: [BrokerKey<Int>] = [Keys.network.queuedMaxRequestBytes, Keys.network.queuedMaxResponseBytes]
    let keys: [BrokerKey<Int>] =
      queues + [Keys.log.cleanerDedupeBufferSize, Keys.log.segmentCacheBytes] + (isTiered ? [Keys.tiering.cacheBytes] : [])
    let (room, wanted): (Int, Int) = (limit >> 20 - Self.baseMebibytes, keys.reduce(0) { $0 + $1.defaultValue >> 20 })
    // The other half is for what no budget covers, and for the page cache, which counts towards the limit.
    let granted: Int = min(wanted, max(room / 2, wanted / 16))
    var (total, given): (Int, [String]) = (0, [])
    for (index, key) in keys.enumerated() {
      var mebibytes: Int = (key.defaultValue >> 20) * granted / wanted
      if let value = settings[key].flatMap({ Int(trimmed($0)) }) {
        let isUnbounded: Bool = index < queues.count && value <= 0
        // Kafka's files turn the budget off, which matters only under a tight limit.
        let size: Int = !isUnbounded ? value >> 20 : granted < wanted ? limit >> 20 : mebibytes
        if size > mebibytes { given.append("\(key.name) to \(mebibytes << 20)") }
        mebibytes = size
      } else if granted < wanted {
        let threads: Int? = key.name == Keys.log.cleanerDedupeBufferSize.name ? Int(settings[Keys.log.cleanerThreads] ?? "") : nil
        self.loweredDefaults.append((key.name, max(mebibytes, threads ?? 1) << 20))
      }
      total += mebibytes
    }
    let worker: BrokerKey<Int> = Keys.console.schemaWorkerMemoryBytes
    let usesSchemas: Bool = settings[Keys.console.registryListener] != nil || settings[Keys.console.registryURL] != nil
    if usesSchemas, settings[worker] == nil, limit / 8 < worker.defaultValue {
      self.loweredDefaults.append((worker.name, max(limit / 8, 64 << 20)))
    }
    guard total > room else { return }
    let advice: String = given.isEmpty ? "raise it to 512 MiB" : "raise it, or lower \(given.joined(separator: ", "))"
    self.warning = "buffers and caches can exceed the memory limit of \(limit >> 20) MiB, and the kernel then kills the node: \(advice)"
  }
}
