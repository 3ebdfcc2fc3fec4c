// The entry point of the test executable. Without this file, SwiftPM indexes all sources to look for XCTest cases, and there are none.
import Testing

// SwiftPM treats a custom entry point as XCTest's unless told otherwise. A plain `swift test` still runs every test; a filter cannot work.
precondition(
  !CommandLine.arguments.contains("--dump-tests-json"),
  "use `make test-swift FILTER=...`, or pass --disable-xctest --enable-swift-testing to `swift test`")
await Testing.__swiftPMEntryPoint() as Never
