// The entry point of the test executable. Without this file, SwiftPM indexes all sources to look for XCTest cases, and there are none.
import Testing

// A plain `swift test` runs the executable once for each testing library.
if CommandLine.arguments.contains("swift-testing") {
  await Testing.__swiftPMEntryPoint() as Never
}
