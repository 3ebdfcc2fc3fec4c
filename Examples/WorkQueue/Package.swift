// swift-tools-version: 6.2
import PackageDescription

// The git URL of Apus: APUS_GIT_URL, or else the repository that contains this example.
let repository = Context.packageDirectory.split(separator: "/").dropLast(2).joined(separator: "/")
let url = Context.environment["APUS_GIT_URL"] ?? "file:///\(repository)"
// SwiftPM names a dependency after the last component of its URL.
let lastComponent = url.split(separator: "/").last ?? "apus"
let apus = String(lastComponent.dropLast(lastComponent.hasSuffix(".git") ? 4 : 0))

let package = Package(
  name: "WorkQueue",
  platforms: [.macOS("26.0")],
  dependencies: [.package(url: url, branch: "main")],
  targets: [
    .executableTarget(name: "WorkQueue", dependencies: [.product(name: "KafkaClient", package: apus)], path: "Sources")
  ]
)
