// swift-tools-version: 6.2
import PackageDescription

// The layering of ARCHITECTURE.md, as SwiftPM sees it: a target lists exactly the targets it may import.
// `Tests/Tidy` holds every `import` in Sources against this same table.

let common: [SwiftSetting] = [
  .enableUpcomingFeature("ExistentialAny"),
  .enableUpcomingFeature("MemberImportVisibility"),
  .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
  .treatAllWarnings(as: .error),
]
/// Cores never touch memory by hand, so the compiler is told to say so.
let core: [SwiftSetting] = common + [.strictMemorySafety()]
/// Set by `.ci/build`, to `release`, `test` or `fuzz`. A plain `swift build`, or a package that uses KafkaClient, has none.
let buildKind: String? = Context.environment["APUS_BUILD"]
/// Deliberate bugs that tests can switch on to see whether they are found. Release builds have none of them.
let mutants: [SwiftSetting] = [.define("APUS_MUTANTS", buildKind == "test" ? nil : .when(configuration: .debug))]
/// For build tools and tests: optimizing them takes longer than running them.
let unoptimized: [SwiftSetting] = [.unsafeFlags(["-Onone", "-no-emit-module-separately-wmo"])]
/// `--static-swift-stdlib` would also change how every target is compiled, and the toolchain has no static Swift Testing.
let staticRuntime: [String] = [
  "-static-stdlib", "-lCoreFoundation", "-l_FoundationICU", "-l_FoundationCShims", "-l_FoundationCollections", "-lswiftSynchronization",
]
/// `.ci/build` asks for this where glibc supports it. The default linker, gold, cannot do it.
let packedRelocations: [String] = Context.environment["APUS_PACK_RELOCATIONS"] == "1" ? ["-Xlinker", "-zpack-relative-relocs"] : []
let executable: [LinkerSetting] = buildKind == nil ? [] : [.unsafeFlags(["-use-ld=lld"] + staticRuntime + packedRelocations)]

let nioCore: Target.Dependency = .product(name: "NIOCore", package: "swift-nio")
let nioPosix: Target.Dependency = .product(name: "NIOPosix", package: "swift-nio")
let nioHTTP1: Target.Dependency = .product(name: "NIOHTTP1", package: "swift-nio")
let nioSSL: Target.Dependency = .product(name: "NIOSSL", package: "swift-nio-ssl")
let nioEmbedded: Target.Dependency = .product(name: "NIOEmbedded", package: "swift-nio")
let nioTLS: Target.Dependency = .product(name: "NIOTLS", package: "swift-nio")
let nioSOCKS: Target.Dependency = .product(name: "NIOSOCKS", package: "swift-nio-extras")
let httpCompression: Target.Dependency = .product(name: "NIOHTTPCompression", package: "swift-nio-extras")
let crypto: Target.Dependency = .product(name: "Crypto", package: "swift-crypto")
let cryptoExtras: Target.Dependency = .product(name: "CryptoExtras", package: "swift-crypto")
let asn1: Target.Dependency = .product(name: "SwiftASN1", package: "swift-asn1")
let deque: Target.Dependency = .product(name: "DequeModule", package: "swift-collections")
let hashTrees: Target.Dependency = .product(name: "HashTreeCollections", package: "swift-collections")
let heap: Target.Dependency = .product(name: "HeapModule", package: "swift-collections")
let orderedCollections: Target.Dependency = .product(name: "OrderedCollections", package: "swift-collections")
let argumentParser: Target.Dependency = .product(name: "ArgumentParser", package: "swift-argument-parser")
let logging: Target.Dependency = .product(name: "Logging", package: "swift-log")
let metrics: Target.Dependency = .product(name: "CoreMetrics", package: "swift-metrics")
let histogram: Target.Dependency = .product(name: "Histogram", package: "hdrhistogram-swift")

/// A release build takes exactly this version. Any other, and a package that uses KafkaClient, takes this minor version or a later one.
func library(_ repository: String, _ version: Version) -> Package.Dependency {
  let url: String = "https://github.com/" + repository
  let isRelease: Bool = Context.environment["APUS_BUILD"] == "release"
  return isRelease ? .package(url: url, exact: version) : .package(url: url, from: Version(version.major, version.minor, 0))
}
/// The other libraries link these into the executables.
let indirect: [Package.Dependency] =
  buildKind == "release" ? [library("apple/swift-atomics", "1.3.0"), library("apple/swift-numerics", "1.1.1")] : []

let package = Package(
  name: "apus",
  platforms: [.macOS("26.0")],
  products: [
    .executable(name: "apus", targets: ["apus"]),
    .executable(name: "apus-lab", targets: ["apus-lab"]),
    .library(name: "KafkaClient", targets: ["KafkaClient"]),
  ],
  dependencies: [
    library("apple/swift-nio", "2.101.2"),
    library("apple/swift-nio-ssl", "2.37.6"),
    library("apple/swift-nio-extras", "1.35.2"),
    library("apple/swift-crypto", "4.5.2"),
    library("apple/swift-asn1", "1.7.4"),
    library("apple/swift-collections", "1.6.0"),
    library("apple/swift-argument-parser", "1.8.2"),
    library("apple/swift-log", "1.16.2"),
    library("apple/swift-metrics", "2.13.0"),
    library("HdrHistogram/hdrhistogram-swift", "0.2.0"),
  ] + indirect,
  targets: [
    // Ground: values and the few algorithms everything stands on.
    .systemLibrary(name: "CISAL", path: "Sources/Ground/System/CISAL", pkgConfig: "libisal",
      providers: [.apt(["libisal-dev"]), .brew(["isa-l"])]),
    .target(name: "Base", dependencies: ["CISAL"], path: "Sources/Ground/Base", swiftSettings: common),
    .target(name: "Model", dependencies: ["Base"], path: "Sources/Ground/Model", swiftSettings: core),

    // Formats: bytes <-> values, no policy.
    .systemLibrary(name: "CZstd", path: "Sources/Formats/System/CZstd", pkgConfig: "libzstd",
      providers: [.apt(["libzstd-dev"]), .brew(["zstd"])]),
    .systemLibrary(name: "CLZ4", path: "Sources/Formats/System/CLZ4", pkgConfig: "liblz4",
      providers: [.apt(["liblz4-dev"]), .brew(["lz4"])]),
    .systemLibrary(name: "CSnappy", path: "Sources/Formats/System/CSnappy", pkgConfig: "snappy",
      providers: [.apt(["libsnappy-dev"]), .brew(["snappy"])]),
    .systemLibrary(name: "CZlib", path: "Sources/Formats/System/CZlib", pkgConfig: "zlib",
      providers: [.apt(["zlib1g-dev"]), .brew(["zlib"])]),
    .target(name: "Compression", dependencies: ["Base", "CZstd", "CLZ4", "CSnappy", "CZlib"],
      path: "Sources/Formats/Compression", swiftSettings: common),
    .target(name: "Records", dependencies: ["Base", "Model", "Compression", nioCore],
      path: "Sources/Formats/Records", swiftSettings: common),
    .target(name: "JSON", path: "Sources/Formats/JSON", swiftSettings: common),
    .target(name: "Wire", dependencies: ["Base", "Model", nioCore], path: "Sources/Formats/Wire", exclude: ["Schemas/README.md"],
      swiftSettings: common, plugins: ["WirePlugin"]),

    // Cores: pure machines.
    .target(name: "AccessControl", dependencies: ["Base", "Model", hashTrees],
      path: "Sources/Cores/AccessControl", swiftSettings: core + mutants),
    .target(name: "ConfigCore", dependencies: ["Base", "Model", "AccessControl"],
      path: "Sources/Cores/ConfigCore", swiftSettings: core + mutants),
    .target(name: "Metadata", dependencies: ["Base", "Model", "AccessControl", "ConfigCore", hashTrees],
      path: "Sources/Cores/Metadata", swiftSettings: core + mutants),
    .target(name: "Replication", dependencies: ["Base", "Model", orderedCollections], path: "Sources/Cores/Replication",
      swiftSettings: core + mutants),
    .target(name: "Groups", dependencies: ["Base", "Model", "AccessControl", orderedCollections],
      path: "Sources/Cores/Groups", swiftSettings: core + mutants),
    .target(name: "Transactions", dependencies: ["Base", "Model", "AccessControl"],
      path: "Sources/Cores/Transactions", swiftSettings: core + mutants),
    .target(name: "Shares", dependencies: ["Base", "Model", "AccessControl", orderedCollections],
      path: "Sources/Cores/Shares", swiftSettings: core + mutants),
    .target(name: "LogCore", dependencies: ["Base", "Model"], path: "Sources/Cores/LogCore", swiftSettings: core + mutants),
    .target(name: "Protobuf", dependencies: ["Base"], path: "Sources/Formats/Protobuf", swiftSettings: common),
    .target(name: "Telemetry", dependencies: ["Base", "Model", "Protobuf", "AccessControl", "ConfigCore"],
      path: "Sources/Cores/Telemetry", swiftSettings: core),
    .target(name: "Auditing", dependencies: ["Base", "Model", "JSON"], path: "Sources/Cores/Auditing", swiftSettings: core),
    .target(name: "Tiering", dependencies: ["Base", "Model", "LogCore"], path: "Sources/Cores/Tiering", swiftSettings: core + mutants),
    .target(name: "Mirroring", dependencies: ["Base", "Model", "AccessControl", "ConfigCore", "Metadata"], path: "Sources/Cores/Mirroring",
      swiftSettings: core + mutants),
    .target(name: "Takeover", dependencies: ["Base", "Model", "ConfigCore", "Metadata"], path: "Sources/Cores/Takeover",
      swiftSettings: core + mutants),
    .target(name: "Schemas", dependencies: ["Base", "JSON", "Protobuf"], path: "Sources/Cores/Schemas", swiftSettings: common),
    .target(name: "Subjects", dependencies: ["Base", "Model", "JSON", "AccessControl", "Schemas"], path: "Sources/Cores/Subjects",
      swiftSettings: core + mutants),
    .target(name: "Election", dependencies: ["Base", "Model"], path: "Sources/Cores/Election", swiftSettings: core),
    .target(name: "Raft", dependencies: ["Base", "Model", "Election"], path: "Sources/Cores/Raft", swiftSettings: core + mutants),
    .target(name: "ElectionVariants", dependencies: ["Base", "Model", "Election"], path: "Sources/Cores/ElectionVariants", swiftSettings: core),

    // Engine: drives the cores through ports.
    .target(name: "Environment", dependencies: ["Base", "Model", nioCore], path: "Sources/Engine/Environment", swiftSettings: common + mutants),
    .target(name: "Storage", dependencies: ["Base", "Model", "Records", "Compression", "LogCore", "Environment", nioCore],
      path: "Sources/Engine/Storage", swiftSettings: common + mutants),
    .target(name: "Peers", dependencies: ["Base", "Model", "Wire", "Environment", nioCore], path: "Sources/Engine/Peers", swiftSettings: common),
    .target(name: "RemoteLog",
      dependencies: ["Base", "Model", "Compression", "Records", "Wire", "LogCore", "Tiering", "Environment", "Peers", nioCore],
      path: "Sources/Engine/RemoteLog", swiftSettings: common + mutants),
    .target(name: "Mirrors",
      dependencies: ["Base", "Model", "Records", "Wire", "AccessControl", "ConfigCore", "Metadata", "Mirroring", "Environment", "Peers",
        nioCore],
      path: "Sources/Engine/Mirrors", swiftSettings: common + mutants),
    .target(name: "MetadataRecords", dependencies: ["Model", "Wire", "AccessControl", "ConfigCore", "Metadata", nioCore],
      path: "Sources/Engine/MetadataRecords", swiftSettings: common),
    .target(name: "Controller",
      dependencies: ["Base", "Model", "Compression", "JSON", "Wire", "Records", "Election", "Raft", "ConfigCore", "Metadata", "LogCore",
        "Storage", "Environment", "Peers", "AccessControl", "MetadataRecords", nioCore],
      path: "Sources/Engine/Controller", swiftSettings: common + mutants),
    .target(name: "AuditedRequests", dependencies: ["Model", "Wire", "AccessControl", "ConfigCore", "Auditing", "Mirrors", nioCore],
      path: "Sources/Engine/AuditedRequests", swiftSettings: common),
    .target(name: "Broker",
      dependencies: ["Base", "Model", "Compression", "Records", "Wire", "ConfigCore", "Metadata", "Replication", "Groups",
        "Shares", "Transactions", "LogCore", "Environment", "Peers", "Raft", "Storage", "Controller", "AccessControl", "Tiering",
        "Telemetry", "RemoteLog", "Mirroring", "Mirrors", "Takeover", "JSON", "Auditing", "AuditedRequests", nioCore, hashTrees],
      path: "Sources/Engine/Broker", swiftSettings: common + mutants),

    // Edges: the only code that touches the operating system.
    .target(name: "CPosix", path: "Sources/Edges/System/CPosix"),
    .target(name: "PosixDisk", dependencies: ["Base", "Environment", "CPosix", nioCore], path: "Sources/Edges/PosixDisk", swiftSettings: common),
    .target(name: "CAddresses", path: "Sources/Edges/System/CAddresses"),
    .target(name: "HostAddresses", dependencies: ["Base", "Model", "ConfigCore", "Metadata", "Takeover", "CAddresses", logging],
      path: "Sources/Edges/HostAddresses", swiftSettings: common),
    .target(name: "TLS",
      dependencies: ["Base", "Model", "AccessControl", nioCore, nioEmbedded, nioSSL, nioTLS, crypto, cryptoExtras, asn1],
      path: "Sources/Edges/TLS", swiftSettings: common),
    .target(name: "HTTPRequests", dependencies: ["AccessControl", "TLS", nioCore, nioPosix, nioHTTP1, nioSSL, nioSOCKS, httpCompression],
      path: "Sources/Edges/HTTPRequests", swiftSettings: common),
    .target(name: "ObjectStores",
      dependencies: ["JSON", "AccessControl", "ConfigCore", "Environment", "PosixDisk", "TLS", "HTTPRequests", nioCore, nioPosix, nioHTTP1,
        "Base", "SASL", crypto],
      path: "Sources/Edges/ObjectStores", swiftSettings: common),
    .target(name: "CGSSAPI", path: "Sources/Edges/System/CGSSAPI"),
    .target(name: "SASL",
      dependencies: ["Base", "Model", "JSON", "Wire", "AccessControl", "TLS", "HTTPRequests", "CGSSAPI", nioCore, crypto, cryptoExtras],
      path: "Sources/Edges/SASL", swiftSettings: common),
    .target(name: "NIOServer",
      dependencies: ["Base", "Model", "Wire", "Environment", "Broker", "NIONetwork", "AccessControl", "TLS", "SASL", "ConfigCore",
        "PosixDisk", nioCore, nioPosix, nioTLS],
      path: "Sources/Edges/NIOServer", swiftSettings: common),
    .target(name: "NIONetwork", dependencies: ["Base", "Wire", "Environment", "TLS", "SASL", nioCore, nioPosix, nioTLS],
      path: "Sources/Edges/NIONetwork", swiftSettings: common),
    .target(name: "Observability", dependencies: ["Base", "Model", "Environment", "CPosix", logging, metrics],
      path: "Sources/Edges/Observability", swiftSettings: common),
    .target(name: "KafkaClient",
      dependencies: ["Base", "Model", "Compression", "Records", "Wire", "AccessControl", "TLS", "SASL", nioCore, nioPosix, deque],
      path: "Sources/Edges/KafkaClient", swiftSettings: common),

    .target(name: "SchemaRegistry",
      dependencies: ["Base", "Model", "JSON", "Records", "Wire", "AccessControl", "Schemas", "Subjects", "HTTPRequests", "KafkaClient",
        "ConfigCore", logging, nioCore, crypto],
      path: "Sources/Edges/SchemaRegistry", swiftSettings: common + mutants),
    .target(name: "CPages", path: "Sources/Edges/System/CPages"),
    .target(name: "Console",
      dependencies: ["Base", "JSON", "CPages", "AccessControl", "TLS", logging, nioCore, nioPosix, nioHTTP1, crypto],
      path: "Sources/Edges/Console", exclude: ["Pages"], swiftSettings: common),

    // Lab: the virtual environment, and what runs in it.
    .target(name: "VirtualWorld", dependencies: ["Base", "Model", "Environment", nioCore], path: "Sources/Lab/VirtualWorld", swiftSettings: common + mutants),
    .target(name: "ClusterSimulation",
      dependencies: ["Base", "Model", "Compression", "Records", "Wire", "Election", "Raft", "ConfigCore", "Metadata", "Replication",
        "Groups", "Shares", "Transactions", "LogCore", "Environment", "Peers", "Storage", "Controller", "Broker", "VirtualWorld",
        "ElectionLab", "AccessControl", "Telemetry", "Tiering", "RemoteLog", "Mirroring", "Mirrors", "MetadataRecords", "JSON",
        "Subjects", "Takeover", nioCore],
      path: "Sources/Lab/ClusterSimulation", swiftSettings: common + mutants),
    .target(name: "ElectionLab", dependencies: ["Base", "Model", "Election", "ElectionVariants", "Raft", heap],
      path: "Sources/Lab/ElectionLab", swiftSettings: common),

    // Tools: thin mains.
    .executableTarget(name: "wiregen", path: "Sources/Tools/wiregen", swiftSettings: common + unoptimized),
    .plugin(name: "WirePlugin", capability: .buildTool(), dependencies: ["wiregen"], path: "Sources/Tools/WirePlugin"),
    .plugin(name: "CommitPlugin", capability: .buildTool(), path: "Sources/Tools/CommitPlugin"),
    .target(name: "BuildInfo", path: "Sources/Tools/BuildInfo", exclude: ["write-commit.sh"], swiftSettings: common, plugins: ["CommitPlugin"]),
    .target(name: "CommandSupport", dependencies: ["Base", "ConfigCore", "KafkaClient", "Observability", "AccessControl", argumentParser],
      path: "Sources/Tools/CommandSupport", swiftSettings: common),
    // Server and the four targets after it compile in parallel: see Docs/internals/build.md.
    .target(name: "Server",
      dependencies: ["Base", "Model", "JSON", "Records", "Wire", "Election", "Raft", "ConfigCore", "Metadata", "Replication", "Groups",
        "Shares", "Transactions", "LogCore", "Environment", "Storage", "Controller", "Broker", "NIOServer", "NIONetwork", "PosixDisk",
        "Observability", "KafkaClient", "Console", "BuildInfo", "CommandSupport", "AccessControl", "TLS", "SASL",
        "Tiering", "Telemetry", "RemoteLog", metrics, logging, nioCore,
        nioPosix, "ObjectStores", "Mirroring", "Subjects", "SchemaRegistry", "Takeover", "HostAddresses", "Auditing"],
      path: "Sources/Tools/Server", swiftSettings: common + mutants),
    .target(name: "ClusterAdmin",
      dependencies: ["Base", "Model", "Compression", "JSON", "Records", "Wire", "ConfigCore", "Metadata", "LogCore", "NIONetwork",
        "Observability", "KafkaClient", "Console", "CommandSupport", "AccessControl", "TLS", "SASL", "HTTPRequests", "Tiering", "Telemetry",
        "RemoteLog", "CPosix", "Environment", "ObjectStores", "Mirroring", "Mirrors", "Schemas", "SchemaRegistry", "MetadataRecords",
        "Auditing", nioCore],
      path: "Sources/Tools/ClusterAdmin", swiftSettings: common + mutants),
    .target(name: "LoadGenerator",
      dependencies: ["Base", "Model", "Compression", "JSON", "Records", "Wire", "KafkaClient", "CommandSupport", "AccessControl", histogram,
        nioCore, nioPosix],
      path: "Sources/Tools/LoadGenerator", swiftSettings: common),
    .target(name: "Commands",
      dependencies: ["Base", "Model", "Compression", "JSON", "Records", "Wire", "ConfigCore", "Metadata", "Environment", "NIONetwork",
        "PosixDisk", "CPosix", "Observability", "KafkaClient", "Console", "BuildInfo", "CommandSupport", "ClusterAdmin", "LoadGenerator",
        "Auditing",
        "AccessControl", "TLS", "SASL", "Mirroring", "Mirrors", "Schemas", "SchemaRegistry", "ObjectStores", argumentParser, logging,
        nioCore],
      path: "Sources/Tools/Commands", swiftSettings: common),
    .target(name: "DiskCommands",
      dependencies: ["Base", "Model", "Compression", "JSON", "Records", "Wire", "ConfigCore", "Metadata", "LogCore", "Environment",
        "Storage", "Controller", "PosixDisk", "KafkaClient", "CommandSupport", "ClusterAdmin", "Commands", argumentParser, nioCore],
      path: "Sources/Tools/DiskCommands", swiftSettings: common),
    .target(name: "RootCommand",
      dependencies: ["BuildInfo", "CommandSupport", "ClusterAdmin", "Commands", "DiskCommands", "Server", "SchemaRegistry", argumentParser],
      path: "Sources/Tools/RootCommand", swiftSettings: common),
    .executableTarget(name: "apus", dependencies: ["RootCommand"],
      path: "Sources/Tools/apus", swiftSettings: common, linkerSettings: executable),
    .executableTarget(name: "apus-lab",
      dependencies: ["Base", "Model", "JSON", "Election", "ConfigCore", "Metadata", "ClusterSimulation", "ElectionLab", "BuildInfo",
        "CommandSupport", "Controller", "MetadataRecords", argumentParser, nioCore, nioPosix],
      path: "Sources/Tools/apus-lab", swiftSettings: common + mutants, linkerSettings: executable),

    // Tests. One unit target per target; the others are named for what they prove.
    .target(name: "FuzzTargets",
      dependencies: ["Base", "Model", "Compression", "Records", "Wire", "AccessControl", "ConfigCore", "TLS", "SASL", "JSON", "Telemetry",
        "Schemas", "Subjects", "LogCore", "Tiering", "Mirroring", "Environment", "Storage", "RemoteLog", "Mirrors", "HTTPRequests",
        "ObjectStores", "KafkaClient", "VirtualWorld", "CommandSupport", "ClusterAdmin", "Commands", nioCore],
      path: "Tests/Fuzz/Targets", swiftSettings: common),
    .executableTarget(name: "fuzz", dependencies: ["FuzzTargets"], path: "Tests/Fuzz/Driver", swiftSettings: common,
      linkerSettings: [.unsafeFlags(["-sanitize=fuzzer,address", "-use-ld=lld"])]),
    .testTarget(name: "FuzzReplayTests", dependencies: ["Base", "FuzzTargets"], path: "Tests/Fuzz/Replay", swiftSettings: common),
    .target(name: "TestSupport", path: "Tests/Support", swiftSettings: common),
    .testTarget(name: "BaseTests", dependencies: ["Base", "Model"], path: "Tests/Unit/BaseTests", swiftSettings: common),
    .testTarget(name: "CompressionTests", dependencies: ["Base", "Compression"], path: "Tests/Unit/CompressionTests", swiftSettings: common),
    .testTarget(name: "RecordsTests", dependencies: ["Base", "Model", "Compression", "Records", nioCore], path: "Tests/Unit/RecordsTests", swiftSettings: common),
    .testTarget(name: "WireTests", dependencies: ["Base", "Model", "Wire", "wiregen", nioCore], path: "Tests/Unit/WireTests", swiftSettings: common),
    .testTarget(name: "WiregenTests", dependencies: ["wiregen"], path: "Tests/Unit/WiregenTests", swiftSettings: common),
    .testTarget(name: "ConfigCoreTests", dependencies: ["Base", "Model", "ConfigCore", "TestSupport", "AccessControl"],
      path: "Tests/Unit/ConfigCoreTests", swiftSettings: common),
    .testTarget(name: "MetadataTests", dependencies: ["Base", "Model", "ConfigCore", "Metadata", "Replication", "TestSupport",
      "AccessControl"],
      path: "Tests/Unit/MetadataTests", swiftSettings: common),
    .testTarget(name: "ReplicationTests", dependencies: ["Base", "Model", "Replication", "LogCore", "TestSupport"], path: "Tests/Unit/ReplicationTests",
      swiftSettings: common),
    .testTarget(name: "GroupsTests", dependencies: ["Base", "Model", "Groups", "AccessControl"],
      path: "Tests/Unit/GroupsTests", swiftSettings: common),
    .testTarget(name: "TransactionsTests", dependencies: ["Base", "Model", "Transactions"], path: "Tests/Unit/TransactionsTests",
      swiftSettings: common),
    .testTarget(name: "SharesTests", dependencies: ["Base", "Model", "Shares"], path: "Tests/Unit/SharesTests",
      swiftSettings: common),
    .testTarget(name: "TelemetryTests", dependencies: ["Base", "Model", "Protobuf", "ConfigCore", "Telemetry"],
      path: "Tests/Unit/TelemetryTests", swiftSettings: common),
    .testTarget(name: "AuditingTests", dependencies: ["Base", "Model", "JSON", "Wire", "Auditing", "AuditedRequests"],
      path: "Tests/Unit/AuditingTests", swiftSettings: common),
    .testTarget(name: "SchemasTests", dependencies: ["Base", "JSON", "Schemas"], path: "Tests/Unit/SchemasTests", swiftSettings: common),
    .testTarget(name: "SubjectsTests", dependencies: ["Base", "Model", "JSON", "Schemas", "Subjects", "SchemaRegistry"],
      path: "Tests/Unit/SubjectsTests", swiftSettings: common),
    .testTarget(name: "TieringTests", dependencies: ["Base", "Model", "LogCore", "Tiering"], path: "Tests/Unit/TieringTests",
      swiftSettings: common),
    .testTarget(name: "LogCoreTests", dependencies: ["Base", "Model", "LogCore"], path: "Tests/Unit/LogCoreTests",
      swiftSettings: common),
    .testTarget(name: "StorageTests",
      dependencies: ["Base", "Model", "Compression", "Records", "LogCore", "Environment", "Storage", "PosixDisk", "VirtualWorld", nioCore, "TestSupport"],
      path: "Tests/Unit/StorageTests", swiftSettings: common),
    .testTarget(name: "ControllerTests",
      dependencies: ["Base", "Model", "JSON", "Wire", "Records", "Raft", "ConfigCore", "Metadata", "LogCore", "Environment", "Storage",
        "Controller", "VirtualWorld", "TestSupport", "AccessControl", "MetadataRecords", nioCore],
      path: "Tests/Unit/ControllerTests", swiftSettings: common),
    .testTarget(name: "TakeoverTests", dependencies: ["Base", "Model", "ConfigCore", "Metadata", "Takeover"],
      path: "Tests/Unit/TakeoverTests", swiftSettings: common),
    .testTarget(name: "BrokerTests",
      dependencies: ["Base", "Model", "Compression", "Records", "Wire", "Raft", "ConfigCore", "Metadata", "Replication", "LogCore",
        "Environment", "Peers", "Storage", "Controller", "Broker", "Groups", "Shares", "Transactions", "VirtualWorld", "TestSupport",
        "AccessControl", "Mirroring", "Mirrors", "MetadataRecords", nioCore],
      path: "Tests/Unit/BrokerTests", swiftSettings: common),
    .testTarget(name: "NIOServerTests",
      dependencies: ["Base", "Model", "Wire", "Environment", "Broker", "NIOServer", "VirtualWorld", nioCore, nioPosix],
      path: "Tests/Unit/NIOServerTests", swiftSettings: common),
    .testTarget(name: "AccessControlTests", dependencies: ["Base", "Model", "AccessControl", "TestSupport"],
      path: "Tests/Unit/AccessControlTests", swiftSettings: common),
    .testTarget(name: "TLSTests", dependencies: ["Base", "AccessControl", "TLS", nioCore, nioSSL],
      path: "Tests/Unit/TLSTests", swiftSettings: common),
    .testTarget(name: "SASLTests", dependencies: ["Base", "Model", "JSON", "Wire", "AccessControl", "SASL", "HTTPRequests", nioCore, crypto, cryptoExtras],
      path: "Tests/Unit/SASLTests", swiftSettings: common),
    .testTarget(name: "ObjectStoresTests",
      dependencies: ["AccessControl", "ConfigCore", "Environment", "HTTPRequests", "ObjectStores", "PosixDisk", nioCore, nioHTTP1],
      path: "Tests/Unit/ObjectStoresTests", swiftSettings: common),
    .testTarget(name: "PeersTests", dependencies: ["Base", "Model", "Wire", "Environment", "Peers", "VirtualWorld", nioCore],
      path: "Tests/Unit/PeersTests", swiftSettings: common),
    .testTarget(name: "NIONetworkTests", dependencies: ["Base", "Environment", "NIONetwork", nioCore, nioPosix],
      path: "Tests/Unit/NIONetworkTests", swiftSettings: common),
    .testTarget(name: "VirtualWorldTests", dependencies: ["Base", "Model", "Environment", "VirtualWorld", nioCore],
      path: "Tests/Unit/VirtualWorldTests", swiftSettings: common),
    .testTarget(name: "ConsoleTests", dependencies: ["JSON", "Console", "AccessControl", logging, nioCore, nioPosix],
      path: "Tests/Unit/ConsoleTests", swiftSettings: common),
    .testTarget(name: "ObservabilityTests", dependencies: ["Base", "Model", "Observability", logging, metrics], path: "Tests/Unit/ObservabilityTests",
      swiftSettings: common),
    .testTarget(name: "KafkaClientTests",
      dependencies: ["Base", "Model", "Compression", "Records", "Wire", "KafkaClient", "AccessControl", nioCore, nioPosix],
      path: "Tests/Unit/KafkaClientTests", swiftSettings: common),
    .testTarget(name: "ApusTests",
      dependencies: ["Base", "Model", "Compression", "JSON", "Records", "Wire", "ConfigCore", "Metadata", "LogCore", "NIOServer",
        "KafkaClient", "CommandSupport", "ClusterAdmin", "LoadGenerator", "Commands", "Server", "AccessControl", "SASL", "TLS",
        "DiskCommands", "RootCommand", argumentParser, nioCore],
      path: "Tests/Unit/ApusTests", swiftSettings: common),
    .testTarget(name: "RaftTests", dependencies: ["Base", "Model", "Election", "Raft"], path: "Tests/Unit/RaftTests",
      swiftSettings: common),
    .testTarget(name: "RaftPaperTests", dependencies: ["Base", "Model", "Election", "Raft"], path: "Tests/Paper/Raft", swiftSettings: common),
    .testTarget(name: "ElectionPaperTests", dependencies: ["Base", "Model", "Election", "ElectionVariants"], path: "Tests/Paper/Elections",
      swiftSettings: common),
    .testTarget(name: "ElectionLabTests", dependencies: ["Base", "Model", "Election", "ElectionVariants", "Raft", "ElectionLab", "TestSupport"],
      path: "Tests/Unit/ElectionLabTests", swiftSettings: common),
    .testTarget(name: "RaftSimulation", dependencies: ["Base", "Model", "Election", "Raft", "TestSupport"], path: "Tests/Simulation/Raft",
      swiftSettings: common),
    .testTarget(name: "ClusterSimulationTests",
      dependencies: ["Base", "Model", "ConfigCore", "Metadata", "Controller", "Broker", "VirtualWorld", "ClusterSimulation",
        "TestSupport", "Environment", "Peers", "Raft", "Storage", "Wire", "LogCore", "Tiering"],
      path: "Tests/Simulation/Cluster", swiftSettings: common),
    .testTarget(name: "Tidy", path: "Tests/Tidy", swiftSettings: common),
  ],
  swiftLanguageModes: [.v6]
)

// The fuzz targets need `@testable`, and their driver needs libFuzzer.
if buildKind != "fuzz" { package.targets.removeAll { buildKind == "test" ? $0.name == "fuzz" : $0.path?.hasPrefix("Tests/Fuzz/") == true } }

for target in package.targets where target.swiftSettings != nil {
  if buildKind == "fuzz", target.name != "wiregen" {
    target.swiftSettings? += [.unsafeFlags(["-enable-testing", "-sanitize=fuzzer,address"])]
    // These are large, and mostly no parsers.
    let large: [String] = ["Wire", "Metadata", "MetadataRecords", "RemoteLog", "KafkaClient", "ClusterAdmin", "LoadGenerator", "Commands",
      "Console", "Observability", "Raft", "Election", "Replication", "Groups", "Shares", "SchemaRegistry", "ObjectStores", "Mirroring"]
    if large.contains(target.name) { target.swiftSettings? += unoptimized }
  }
  let isTest: Bool = target.path?.hasPrefix("Tests/") == true
  if isTest { target.swiftSettings? += mutants }
  guard buildKind == "test" else { continue }
  if !isTest { target.swiftSettings? += [.unsafeFlags(["-enable-testing"])] }
  // These two are small, and compute for long.
  if isTest, !["Tidy", "RaftSimulation"].contains(target.name) { target.swiftSettings? += unoptimized }
  // The test bundle inherits this faster linker.
  if target.name == "TestSupport" { target.linkerSettings = [.unsafeFlags(["-use-ld=lld"])] }
}
