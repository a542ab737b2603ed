import Foundation
import MoaiCRDT
import MoaiFlow
import Testing

@testable import ProcessTestSupport

/// What programs that use the library have to build: of a package, Swift builds what its products need and nothing else.
@Suite("the library in other people's packages", .processes)
struct LibraryTests {
  @Test("MoaiFlow and MoaiFlowSQLite bring a heap, logging and SQLite: no HTTP server, no TLS")
  func fewDependencies() throws {
    let package = try manifest()
    let products = package["products"]?.arrayValue?.filter {
      ["MoaiFlow", "MoaiFlowSQLite"].contains($0["name"]?.stringValue)
    }
    var waiting = (products ?? []).flatMap { strings(in: $0["targets"]) }
    #expect(waiting.sorted() == ["MoaiFlow", "MoaiFlowSQLite"])
    var own: Set<String> = []
    var foreign: Set<String> = []
    while let name = waiting.popLast() {
      guard own.insert(name).inserted else { continue }
      let target = try #require(package["targets"]?.arrayValue?.first { $0["name"]?.stringValue == name })
      for dependency in target["dependencies"]?.arrayValue ?? [] {
        // {"byName": [NAME, CONDITION]} or {"product": [NAME, PACKAGE, …]}
        if let product = strings(in: dependency["product"]).first {
          foreign.insert(product)
        } else {
          waiting.append(try #require(strings(in: dependency["byName"]).first, "\(dependency)"))
        }
      }
    }
    #expect(own == ["CMoaiSystem", "MoaiCRDT", "MoaiFlow", "MoaiFlowSQLite", "MoaiMerge"])
    #expect(foreign == ["GRDB", "HeapModule", "Logging"])
  }

  @Test("without the default trait Hub, only three packages are in use")
  func otherPackagesNeedTheTrait() throws {
    let package = try manifest()
    var unconditional: Set<String> = []
    for target in package["targets"]?.arrayValue ?? [] {
      for dependency in target["dependencies"]?.arrayValue ?? [] {
        // {"product": [NAME, PACKAGE, ALIASES, CONDITION]}
        guard let product = dependency["product"]?.arrayValue else { continue }
        if strings(in: product.last?["traits"]) != ["Hub"] { unconditional.insert(product[1].stringValue ?? "") }
      }
    }
    #expect(unconditional == ["GRDB.swift", "swift-collections", "swift-log"], "Use .hubProduct for other packages.")
    let defaults = package["traits"]?.arrayValue?.first { $0["name"]?.stringValue == "default" }
    #expect(strings(in: defaults?["enabledTraits"]) == ["Hub"])
  }

  @Test("no target has flags with which Swift refuses a package that is named by its version")
  func noUnsafeFlags() throws {
    let settings = try #require(try manifest()["targets"]?.arrayValue).flatMap { $0["settings"]?.arrayValue ?? [] }
    #expect(!settings.isEmpty)
    #expect(settings.allSatisfy { $0["kind"]?["unsafeFlags"] == nil })
  }

  /// Package.swift, as Swift reads it.
  private func manifest() throws -> StateValue {
    // A scratch folder of its own: `swift test` holds that of the checkout until its tests have ended.
    let scratch = try TemporaryFolder()
    return try JSONParser().parse(
      try Checkout.output(of: "swift", "package", "--scratch-path", scratch.path, "dump-package"))
  }

  private func strings(in list: StateValue?) -> [String] {
    list?.arrayValue?.compactMap(\.stringValue) ?? []
  }
}
