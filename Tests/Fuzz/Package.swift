// swift-tools-version: 6.2
import PackageDescription

// The coverage-guided fuzz targets (`make fuzz`), a package of their own since everything in it is built with libFuzzer's
// instrumentation. It builds the sources it attacks through the `Sources` link. The targets are those of
// ../../Package.swift, which a tidy test sees to.

let common: [SwiftSetting] = [
  .enableUpcomingFeature("ExistentialAny"),
  .enableUpcomingFeature("MemberImportVisibility"),
  .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
  .unsafeFlags(["-sanitize=fuzzer,address"]),
]
let nioCore: Target.Dependency = .product(name: "NIOCore", package: "swift-nio")
let nioPosix: Target.Dependency = .product(name: "NIOPosix", package: "swift-nio")
let nioHTTP1: Target.Dependency = .product(name: "NIOHTTP1", package: "swift-nio")
let nioSSL: Target.Dependency = .product(name: "NIOSSL", package: "swift-nio-ssl")
let nioEmbedded: Target.Dependency = .product(name: "NIOEmbedded", package: "swift-nio")
let nioTLS: Target.Dependency = .product(name: "NIOTLS", package: "swift-nio")
let httpClient: Target.Dependency = .product(name: "AsyncHTTPClient", package: "async-http-client")
let httpCompression: Target.Dependency = .product(name: "NIOHTTPCompression", package: "swift-nio-extras")
let crypto: Target.Dependency = .product(name: "Crypto", package: "swift-crypto")
let cryptoExtras: Target.Dependency = .product(name: "CryptoExtras", package: "swift-crypto")
let asn1: Target.Dependency = .product(name: "SwiftASN1", package: "swift-asn1")
let hashTrees: Target.Dependency = .product(name: "HashTreeCollections", package: "swift-collections")

let package = Package(
  name: "apus-fuzz",
  platforms: [.macOS("26.0")],
  dependencies: [
    .package(url: "https://github.com/apple/swift-nio", from: "2.101.0"),
    .package(url: "https://github.com/apple/swift-nio-ssl", from: "2.37.0"),
    .package(url: "https://github.com/apple/swift-nio-extras", from: "1.35.0"),
    .package(url: "https://github.com/swift-server/async-http-client", from: "1.37.0"),
    .package(url: "https://github.com/apple/swift-crypto", from: "4.5.0"),
    .package(url: "https://github.com/apple/swift-asn1", from: "1.7.0"),
    .package(url: "https://github.com/apple/swift-collections", from: "1.6.0"),
  ],
  targets: [
    .systemLibrary(name: "CISAL", path: "Sources/Ground/System/CISAL", pkgConfig: "libisal"),
    .systemLibrary(name: "CZstd", path: "Sources/Formats/System/CZstd", pkgConfig: "libzstd"),
    .systemLibrary(name: "CLZ4", path: "Sources/Formats/System/CLZ4", pkgConfig: "liblz4"),
    .systemLibrary(name: "CSnappy", path: "Sources/Formats/System/CSnappy", pkgConfig: "snappy"),
    .systemLibrary(name: "CZlib", path: "Sources/Formats/System/CZlib", pkgConfig: "zlib"),
    .target(name: "Base", dependencies: ["CISAL"], path: "Sources/Ground/Base", swiftSettings: common),
    .target(name: "Model", dependencies: ["Base"], path: "Sources/Ground/Model", swiftSettings: common),
    .target(name: "Compression", dependencies: ["Base", "CZstd", "CLZ4", "CSnappy", "CZlib"],
      path: "Sources/Formats/Compression", swiftSettings: common),
    .target(name: "Records", dependencies: ["Base", "Model", "Compression", nioCore],
      path: "Sources/Formats/Records", swiftSettings: common),
    .target(name: "Wire", dependencies: ["Base", "Model", nioCore], path: "Sources/Formats/Wire",
      exclude: ["Schemas/README.md"], swiftSettings: common, plugins: ["WirePlugin"]),
    .target(name: "JSON", path: "Sources/Formats/JSON", swiftSettings: common),
    .target(name: "AccessControl", dependencies: ["Base", "Model", hashTrees], path: "Sources/Cores/AccessControl", swiftSettings: common),
    .target(name: "ConfigCore", dependencies: ["Base", "Model", "AccessControl"],
      path: "Sources/Cores/ConfigCore", swiftSettings: common),
    .target(name: "Protobuf", dependencies: ["Base"], path: "Sources/Formats/Protobuf", swiftSettings: common),
    .target(name: "Schemas", dependencies: ["Base", "JSON", "Protobuf"], path: "Sources/Cores/Schemas", swiftSettings: common),
    .target(name: "Subjects", dependencies: ["Base", "Model", "JSON", "AccessControl", "Schemas"], path: "Sources/Cores/Subjects",
      swiftSettings: common),
    .target(name: "Telemetry", dependencies: ["Base", "Model", "Protobuf", "AccessControl", "ConfigCore"],
      path: "Sources/Cores/Telemetry", swiftSettings: common),
    .target(name: "TLS",
      dependencies: ["Base", "Model", "AccessControl", nioCore, nioSSL, nioTLS, nioEmbedded, crypto, cryptoExtras, asn1],
      path: "Sources/Edges/TLS", swiftSettings: common),
    .target(name: "HTTPRequests", dependencies: ["AccessControl", "TLS", nioCore, nioPosix, nioHTTP1, nioSSL, httpClient, httpCompression],
      path: "Sources/Edges/HTTPRequests", swiftSettings: common),
    .target(name: "CGSSAPI", path: "Sources/Edges/System/CGSSAPI"),
    .target(name: "SASL",
      dependencies: ["Base", "Model", "JSON", "Wire", "AccessControl", "TLS", "HTTPRequests", "CGSSAPI", nioCore, crypto, cryptoExtras],
      path: "Sources/Edges/SASL", swiftSettings: common),
    .executableTarget(name: "wiregen", path: "Sources/Tools/wiregen"),
    .plugin(name: "WirePlugin", capability: .buildTool(), dependencies: ["wiregen"], path: "Sources/Tools/WirePlugin"),
    .target(name: "FuzzTargets",
      dependencies: ["Base", "Model", "Compression", "Records", "Wire", "AccessControl", "ConfigCore", "TLS", "SASL",
        "JSON", "Telemetry", "Schemas", "Subjects", nioCore],
      path: "Targets", swiftSettings: common),
    .executableTarget(name: "fuzz", dependencies: ["FuzzTargets"], path: "Driver", swiftSettings: common,
      linkerSettings: [.unsafeFlags(["-sanitize=fuzzer,address", "-use-ld=lld"])]),
  ],
  swiftLanguageModes: [.v6]
)
