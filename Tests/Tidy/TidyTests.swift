import Testing

/// Reads the sources as text and reports every broken rule as `file:line: what`.
@Suite struct TidyTests {
  let repository = Repository()
  /// Read once for all rules.
  static let files = Result { try Repository().swiftFiles(in: ["Sources", "Tests", "Benchmarks"]) }

  @Test(arguments: Rules.all.map(\.name))
  func everyFile(keeps name: String) throws {
    let rule = try #require(Rules.all.first { $0.name == name })
    let files = try Self.files.get()
    #expect(files.count > 30, "the sources were not found")
    for offence in files.flatMap(rule.check) { Issue.record("\(offence)") }
  }

  /// `Rules.lockedClosures` sees one file, and a closure type can get its name in another.
  @Test func noLockAroundANamedClosure() throws {
    let lines = try Self.files.get().filter { $0.layer != nil }.flatMap { $0.code }
    let names = Set(
      lines.filter { $0.contains("typealias") }.compactMap { line in
        line.firstMatch(of: #/typealias (\w+).*=.*->/#).map { String($0.output.1) }
      })
    #expect(names.contains("FrontMaker"))
    for line in lines where line.contains("Mutex<") {
      guard let name = line.firstMatch(of: #/Mutex<\(?(?:\w+\.)*(\w+)/#)?.output.1 else { continue }
      #expect(!names.contains(String(name)), "put the closure into a struct: \(line)")
    }
  }

  @Test func packageFollowsTheTable() throws {
    let layout = PackageLayout(manifest: try self.repository.text(of: "Package.swift"))
    #expect(layout.targets.count > 20, "the manifest was not understood")
    for offence in layout.offences(folders: try self.repository.targetFolders()) { Issue.record("\(offence)") }
  }

  @Test(arguments: ["Benchmarks/Package.swift"])
  func copiesFollowThePackage(path: String) throws {
    let layout = PackageLayout(manifest: try self.repository.text(of: "Package.swift"))
    let copy = PackageLayout(manifest: try self.repository.text(of: path))
    #expect(copy.targets.count > 10, "the manifest was not understood")
    for offence in layout.offences(inCopy: copy, at: path) { Issue.record("\(offence)") }
  }

  @Test func layersAreTheSeven() throws {
    let layers = Set(try self.repository.targetFolders().map { String($0.split(separator: "/")[1]) })
    #expect(layers == Set(ImportTable.layers))
  }

  /// What the C file takes into the binary is what lies in the folder.
  @Test func everyPageIsInTheBinary() throws {
    let embedded = try self.repository.text(of: "Sources/Edges/System/CPages/pages.c").split(separator: "\n")
      .filter { $0.hasPrefix("#embed") }.map { String($0.split(separator: "/").last!.dropLast()) }
    let pages = try self.repository.paths(under: "Sources/Edges/Console/Pages").map { String($0.split(separator: "/").last!) }
    #expect(embedded == pages)
  }

  /// The table itself only points from high to low, so that no edit of it can make a circle between layers.
  @Test func tablePointsOneWay() throws {
    var layerOf: [String: Int] = [:]
    for folder in try self.repository.targetFolders() {
      let parts = folder.split(separator: "/").map(String.init)
      layerOf[parts[2]] = ImportTable.layers.firstIndex(of: parts[1])
    }
    for (target, modules) in ImportTable.allowed {
      guard let layer = layerOf[target] else { continue }
      for module in modules {
        guard let other = layerOf[module] else { continue }
        #expect(other <= layer, "\(target) lies above \(module)")
      }
    }
    let edges = ImportTable.allowed["VirtualWorld"]?.filter { layerOf[$0] == ImportTable.layers.firstIndex(of: "Edges") }
    #expect(edges == [], "the laboratory never sees the edges")
  }
}
