import Environment
import FoundationEssentials
import NIOCore
import PosixDisk
import Testing

@testable import ObjectStores

@Suite final class FileStoreTests: Sendable {
  private let root: String = FileManager.default.temporaryDirectory.path + "/apus-store-\(UUID())"
  private let disk: PosixDisk = PosixDisk()

  deinit { try? self.disk.removeTree(self.root) }

  /// Shares no state with other stores, like one in another process.
  private func open() -> any ObjectStore { ObjectStoreFactory(environment: [:]).store(at: "file://" + self.root) }

  private func run<Value: Sendable>(_ start: (@escaping FileStore.Completion<Value>) -> Void) async throws -> Value {
    try await withCheckedThrowingContinuation { continuation in start { continuation.resume(with: $0) } }
  }

  private func failure<Value: Sendable>(_ start: (@escaping FileStore.Completion<Value>) -> Void) async -> ObjectStoreError.Kind? {
    do { _ = try await self.run(start) } catch { return (error as? ObjectStoreError)?.kind }
    return nil
  }

  @Test func onlyAValidWriteCreatesTheRoot() async throws {
    let store: any ObjectStore = self.open()
    #expect(try await self.run { store.list("", token: nil, $0) }.keys == [])
    #expect(await self.failure { store.get("a", range: nil, $0) } == .notFound)
    #expect(await self.failure { store.delete(["a"], $0) } == nil)
    for key in ["a/../b", "/a", "", "a\0b", ".apus/lock"] {
      #expect(await self.failure { store.put(key, ByteBuffer(), if: .always, $0) } == .misconfigured)
    }
    #expect(await self.failure { store.list("a/../", token: nil, $0) } == .misconfigured)
    #expect(try self.disk.kind(of: self.root) == nil)
  }

  @Test(arguments: [false, true]) func aLostRootIsNoEmptyStore(keepsMountPoint: Bool) async throws {
    let store: any ObjectStore = self.open()
    _ = try await self.run { store.put("a", ByteBuffer(string: "abc"), if: .absent, $0) }
    #expect(try await self.run { store.get("a", range: 1..<9, $0) }.bytes == ByteBuffer(string: "bc"))
    #expect(await self.failure { store.get("a", range: 3..<9, $0) } == .corrupt)
    try self.disk.removeTree(self.root)
    if keepsMountPoint { try self.disk.createDirectory(self.root) }
    #expect(await self.failure { store.get("a", range: nil, $0) } == .misconfigured)
    #expect(await self.failure { store.list("", token: nil, $0) } == .misconfigured)
    #expect(await self.failure { store.put("a", ByteBuffer(), if: .absent, $0) } == .misconfigured)
  }

  @Test func oneOfRacingWritersWins() async throws {
    for round in 0..<5 {
      let condition = WriteCondition(replacing: try? await self.run { self.open().get("d/a", range: nil, $0) }.version)
      let writers: [Task<ObjectStoreError.Kind?, Never>] = (0..<4).map { writer in
        let bytes: ByteBuffer = ByteBuffer(repeating: UInt8(round * 4 + writer), count: 200_000)
        return Task { await self.failure { self.open().put("d/a", bytes, if: condition, $0) } }
      }
      var failures: [ObjectStoreError.Kind] = []
      for writer in writers { if let kind = await writer.value { failures.append(kind) } }
      #expect(failures == [.conflict, .conflict, .conflict])
    }
  }

  @Test func aLargeDirectoryIsListedWhole() async throws {
    let (store, keys): (any ObjectStore, [String]) = (self.open(), (0..<3_500).map { "\($0)" } + ["z/1"])
    try self.disk.createDirectory(self.root + "/z")
    for key in keys { _ = try self.disk.open(self.root + "/" + key, .create) }
    var (listed, token): ([String], String?) = ([], nil)
    repeat {
      let page: ObjectPage = try await self.run { store.list("", token: token, $0) }
      (listed, token) = (listed + page.keys, page.nextToken)
    } while token != nil
    #expect(listed == keys.sorted())
  }

  @Test func deletingEachPageLeavesNothing() async throws {
    let (store, folders): (any ObjectStore, [String]) = (self.open(), ["a", "a-b", "a/c"])
    let keys: [String] = (0..<1_100).map { "\(folders[$0 % 3])/\($0)" }
    for folder in folders + [".apus"] { try self.disk.createDirectory(self.root + "/" + folder) }
    for key in keys + [".apus/new.tmp"] { _ = try self.disk.open(self.root + "/" + key, .create) }
    try self.disk.open(self.root + "/.apus/old.tmp", .create).setModificationTime(1_000)
    let first: ObjectPage = try await self.run { store.list("", token: nil, $0) }
    let second: ObjectPage = try await self.run { store.list("", token: first.nextToken, $0) }
    #expect(first.keys + second.keys == keys.sorted())
    #expect(second.nextToken == nil)
    for page in [first, second] { try await self.run { store.delete(page.keys, $0) } }
    #expect(try FileManager.default.subpathsOfDirectory(atPath: self.root).sorted() == [".apus", ".apus/lock", ".apus/new.tmp"])
  }
}
