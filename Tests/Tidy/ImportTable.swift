/// Which target may import what: the table of ARCHITECTURE.md. `Package.swift` and every `import` are held against it.
enum ImportTable {
  /// From low to high: a folder imports only from folders above it in this list, and sideways only as `allowed` says.
  static let layers = ["Ground", "Formats", "Cores", "Engine", "Edges", "Lab", "Tools"]

  private static let ground = ["Base", "Model"]
  private static let formats = ["Compression", "JSON", "Protobuf", "Records", "Wire"]
  private static let cores = [
    "Election", "Raft", "ElectionVariants", "AccessControl", "ConfigCore", "Metadata", "Replication", "Groups", "Transactions",
    "Shares", "LogCore", "Tiering", "Telemetry", "Mirroring", "Schemas", "Subjects", "Takeover", "Auditing",
  ]
  private static let engine = [
    "Environment", "Storage", "Peers", "RemoteLog", "Mirrors", "MetadataRecords", "AuditedRequests", "Controller", "Broker",
  ]
  private static let edges = [
    "TLS", "HTTPRequests", "SASL", "NIOServer", "NIONetwork", "PosixDisk", "Observability", "KafkaClient", "Console", "ObjectStores",
    "SchemaRegistry", "HostAddresses",
  ]
  private static let production: [String] = [Self.ground, Self.formats, Self.cores, Self.engine, Self.edges].flatMap { $0 }

  /// Target to the modules it may import besides the standard library. A target that is not listed may not exist.
  static let allowed: [String: Set<String>] = [
    "Base": ["CISAL", "Collections"],
    "Model": ["Base"],
    "Compression": ["Base", "CZstd", "CLZ4", "CSnappy", "CZlib"],
    "Records": ["Base", "Model", "Compression", "NIOCore"],
    "JSON": [],
    "Protobuf": ["Base"],
    "Wire": ["Base", "Model", "NIOCore"],
    "AccessControl": ["Base", "Model", "Collections", "HashTreeCollections"],
    "ConfigCore": ["Base", "Model", "AccessControl"],
    "Metadata": ["Base", "Model", "Collections", "HashTreeCollections", "AccessControl", "ConfigCore"],
    "Replication": ["Base", "Model", "Collections"],
    "Groups": ["Base", "Model", "Collections", "AccessControl"],
    "Shares": ["Base", "Model", "Collections", "AccessControl"],
    "Transactions": ["Base", "Model", "AccessControl"],
    "LogCore": ["Base", "Model", "Collections"],
    "Tiering": ["Base", "Model", "LogCore"],
    "Telemetry": ["Base", "Model", "Protobuf", "AccessControl", "ConfigCore"],
    "Mirroring": ["Base", "Model", "AccessControl", "ConfigCore", "Metadata"],
    "Takeover": ["Base", "Model", "ConfigCore", "Metadata"],
    "Schemas": ["Base", "JSON", "Protobuf"],
    "Subjects": ["Base", "Model", "JSON", "AccessControl", "Schemas"],
    "Auditing": ["Base", "Model", "JSON"],
    "Election": ["Base", "Model"],
    "Raft": ["Base", "Model", "Election"],
    "ElectionVariants": ["Base", "Model", "Election"],
    "Environment": ["Base", "Model", "NIOCore"],
    "Storage": ["Base", "Model", "Records", "Compression", "LogCore", "Environment", "NIOCore", "Collections"],
    "Peers": ["Base", "Model", "Wire", "Environment", "NIOCore"],
    "RemoteLog": Set(
      Self.ground + ["Compression", "Records", "Wire", "LogCore", "Tiering", "Environment", "Peers", "NIOCore"]),
    "Mirrors": Set(
      Self.ground + ["Records", "Wire", "AccessControl", "ConfigCore", "Metadata", "Mirroring", "Environment", "Peers", "NIOCore"]),
    "MetadataRecords": ["Model", "Wire", "AccessControl", "ConfigCore", "Metadata", "NIOCore"],
    "AuditedRequests": ["Model", "Wire", "AccessControl", "ConfigCore", "Auditing", "Mirrors", "NIOCore"],
    "Controller": [
      "Base", "Model", "Compression", "JSON", "Wire", "Records", "Election", "Raft", "ConfigCore", "Metadata", "LogCore", "Storage",
      "Environment", "Peers", "NIOCore", "AccessControl", "MetadataRecords",
    ],
    "Broker": Set(
      Self.ground + Self.formats + Self.cores + Self.engine.dropLast() + ["NIOCore", "Collections"]),
    "PosixDisk": ["Base", "Environment", "CPosix", "NIOCore"],
    "HostAddresses": ["Base", "Model", "ConfigCore", "Metadata", "Takeover", "CAddresses", "Logging"],
    "TLS": [
      "Base", "Model", "NIOCore", "NIOSSL", "NIOTLS", "Crypto", "CryptoExtras", "CCryptoBoringSSL", "SwiftASN1", "AccessControl",
      "NIOEmbedded",
    ],
    "HTTPRequests": ["AccessControl", "TLS", "NIOCore", "NIOPosix", "NIOHTTP1", "NIOSSL", "NIOSOCKS", "NIOHTTPCompression"],
    "ObjectStores": [
      "Base", "SASL",
      "JSON", "AccessControl", "ConfigCore", "Environment", "PosixDisk", "TLS", "HTTPRequests", "NIOCore", "NIOPosix", "NIOHTTP1", "Crypto",
    ],
    "SASL": ["Base", "Model", "JSON", "Wire", "NIOCore", "Crypto", "CryptoExtras", "AccessControl", "TLS", "HTTPRequests", "CGSSAPI"],
    "NIOServer": [
      "PosixDisk",
      "Base", "Model", "Wire", "Environment", "Broker", "NIONetwork", "NIOCore", "NIOPosix", "AccessControl", "TLS", "SASL", "NIOTLS",
      "ConfigCore",
    ],
    "NIONetwork": ["Base", "Wire", "Environment", "NIOCore", "NIOPosix", "TLS", "SASL", "NIOTLS"],
    "Observability": ["Base", "Model", "Environment", "CPosix", "Logging", "CoreMetrics"],
    "KafkaClient": Set(Self.ground + Self.formats + ["NIOCore", "NIOPosix", "Collections", "DequeModule", "AccessControl", "TLS", "SASL"]),
    "SchemaRegistry": [
      "Base", "Model", "JSON", "Records", "Wire", "AccessControl", "Schemas", "Subjects", "HTTPRequests", "KafkaClient", "Logging",
      "ConfigCore",
      "NIOCore", "Crypto",
    ],
    "Console": ["Base", "JSON", "CPages", "Logging", "NIOHTTP1", "NIOCore", "NIOPosix", "AccessControl", "TLS", "Crypto"],
    "VirtualWorld": ["Base", "Model", "Environment", "NIOCore", "Collections"],
    "ClusterSimulation": Set(
      Self.ground + Self.formats + Self.cores + Self.engine + ["VirtualWorld", "ElectionLab", "NIOCore", "Collections"]),
    "ElectionLab": ["Base", "Model", "Election", "ElectionVariants", "Raft", "Collections"],
    "wiregen": [],
    "WirePlugin": ["wiregen"],
    "CommitPlugin": [],
    "BuildInfo": [],
    "CommandSupport": ["Base", "ConfigCore", "KafkaClient", "Observability", "ArgumentParser", "AccessControl"],
    "Server": Set(Self.production + ["BuildInfo", "CommandSupport", "Logging", "CoreMetrics", "NIOCore", "NIOPosix"]),
    // These four import neither Broker nor NIOServer, so that they compile in parallel with them.
    // Only DiskCommands depends on Storage, Controller and Raft, so that an edit there recompiles no other command.
    "ClusterAdmin": [
      "Base", "Model", "Compression", "JSON", "Records", "Wire", "ConfigCore", "Metadata", "LogCore", "NIONetwork", "Observability",
      "KafkaClient", "Console", "CommandSupport", "NIOCore", "AccessControl", "TLS", "SASL", "HTTPRequests", "Tiering", "Telemetry",
      "RemoteLog", "Environment", "ObjectStores", "CPosix", "Mirroring", "Mirrors", "Schemas", "SchemaRegistry", "MetadataRecords",
      "Auditing",
    ],
    "LoadGenerator": [
      "Base", "Model", "Compression", "JSON", "Records", "Wire", "KafkaClient", "CommandSupport", "Histogram", "NIOCore", "NIOPosix",
      "AccessControl",
    ],
    "Commands": [
      "Base", "Model", "Compression", "JSON", "Records", "Wire", "ConfigCore", "Metadata", "Environment", "NIONetwork", "PosixDisk",
      "CPosix", "Observability", "KafkaClient", "Console", "BuildInfo", "CommandSupport", "ClusterAdmin", "LoadGenerator", "ArgumentParser",
      "Logging", "NIOCore", "AccessControl", "TLS", "SASL", "Mirroring", "Mirrors", "Schemas", "SchemaRegistry", "ObjectStores",
      "Auditing",
    ],
    "DiskCommands": [
      "Base", "Model", "Compression", "JSON", "Records", "Wire", "ConfigCore", "Metadata", "LogCore", "Environment", "Storage",
      "Controller", "PosixDisk", "KafkaClient", "CommandSupport", "ClusterAdmin", "Commands", "ArgumentParser", "NIOCore",
    ],
    "RootCommand": [
      "BuildInfo", "CommandSupport", "ClusterAdmin", "Commands", "DiskCommands", "Server", "SchemaRegistry", "ArgumentParser",
    ],
    "apus": ["RootCommand"],
    "apus-lab": [
      "Base", "Model", "JSON", "Election", "ConfigCore", "Metadata", "ClusterSimulation", "ElectionLab", "BuildInfo", "CommandSupport",
      "ArgumentParser", "NIOCore", "NIOPosix", "Controller", "MetadataRecords",
    ],
  ]

  /// Modules that are parts of a product in the table.
  static let products: [String: String] = [
    "DequeModule": "Collections", "OrderedCollections": "Collections", "HashTreeCollections": "Collections",
    "HeapModule": "Collections", "BitCollections": "Collections", "BasicContainers": "Collections",
  ]

  /// Modules that come with the toolchain, and the layers that may use them. Cores have no use for any of them.
  static let toolchain: [String: Set<String>] = [
    "Synchronization": ["Ground", "Formats", "Engine", "Edges", "Lab", "Tools"],
    "Glibc": ["Ground", "Formats", "Edges", "Tools"],
    "Musl": ["Ground", "Formats", "Edges", "Tools"],
    "Darwin": ["Ground", "Formats", "Edges", "Tools"],
    "Foundation": ["Tools"],
    "FoundationEssentials": ["Edges", "Tools"],
    "Dispatch": ["Edges", "Tools"],
    "PackagePlugin": ["Tools"],
  ]
}
