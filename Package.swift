// swift-tools-version:6.2
import PackageDescription

var features: [SwiftSetting] = [
  .enableUpcomingFeature("ExistentialAny"),
  .enableUpcomingFeature("MemberImportVisibility"),
  .enableUpcomingFeature("InternalImportsByDefault"),
]
// Warnings are errors only with the compiler that CI uses, so that a newer compiler's warnings cannot break a build.
#if os(Linux) && compiler(>=6.3) && compiler(<6.4)
  if Context.environment["MOAI_FLOW_ALLOW_WARNINGS"] == nil {
    features += [.treatAllWarnings(as: .error)]
  }
#endif

let collections = Package.Dependency.package(url: "https://github.com/apple/swift-collections", from: "1.6.0")
let log = Package.Dependency.package(url: "https://github.com/apple/swift-log", from: "1.16.2")

extension Target.Dependency {
  static var logging: Self { .product(name: "Logging", package: "swift-log") }

  /// A product that only the `Hub` trait needs. SwiftPM fetches a package if even one use of it lacks the condition.
  static func hubProduct(name: String, package: String) -> Self {
    .product(name: name, package: package, condition: .when(traits: ["Hub"]))
  }
}

let package = Package(
  name: "moai-flow",
  platforms: [.macOS(.v15)],
  products: [
    .library(name: "MoaiCRDT", targets: ["MoaiCRDT"]),
    .library(name: "MoaiMerge", targets: ["MoaiMerge"]),
    .library(name: "MoaiFlow", targets: ["MoaiFlow"]),
    .library(name: "MoaiFlowSQLite", targets: ["MoaiFlowSQLite"]),
    .library(name: "MoaiFlowNATS", targets: ["MoaiFlowNATS"]),
    .library(name: "MoaiFlowHub", targets: ["MoaiFlowHub"]),
    .library(name: "MoaiFlowClient", targets: ["MoaiFlowClient"]),
    .library(name: "MoaiFlowTesting", targets: ["MoaiFlowTesting"]),
    .executable(name: "moai-flow", targets: ["moai-flow"]),
  ],
  traits: [
    .trait(name: "Hub", description: "The dependencies of MoaiFlowHub, MoaiFlowClient and the command line."),
    .default(enabledTraits: ["Hub"]),
  ],
  dependencies: [
    .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
    collections,
    .package(url: "https://github.com/apple/swift-crypto", from: "4.5.2"),
    .package(url: "https://github.com/apple/swift-distributed-tracing", from: "1.7.3"),
    .package(url: "https://github.com/apple/swift-http-types", from: "1.8.0"),
    log,
    .package(url: "https://github.com/apple/swift-metrics", from: "2.13.0"),
    .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
    .package(url: "https://github.com/apple/swift-nio-extras", from: "1.35.2"),
    .package(url: "https://github.com/groue/GRDB.swift", from: "7.10.0"),
    .package(url: "https://github.com/jpsim/Yams", from: "6.2.2"),
    .package(url: "https://github.com/swift-server/async-http-client", from: "1.37.0"),
    .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
    .package(url: "https://github.com/vapor/jwt-kit", from: "5.7.1"),
  ],
  targets: [
    .target(name: "MoaiCRDT", swiftSettings: features),
    .target(name: "MoaiMerge", dependencies: ["MoaiCRDT"], swiftSettings: features),
    .target(
      name: "MoaiFlow",
      dependencies: [
        "CMoaiSystem", "MoaiCRDT", "MoaiMerge", .product(name: "HeapModule", package: "swift-collections"), .logging,
      ],
      swiftSettings: features),
    .target(
      name: "MoaiFlowCluster",
      dependencies: ["MoaiCRDT", "MoaiFlow", .product(name: "HeapModule", package: "swift-collections")],
      swiftSettings: features),
    // Looks for libnats when it is needed, so that nobody else has to have it.
    .target(name: "CNats", linkerSettings: [.linkedLibrary("dl", .when(platforms: [.linux]))]),
    .target(
      name: "MoaiFlowNATS", dependencies: ["CNats", "MoaiCRDT", "MoaiFlow", "MoaiFlowCluster"], swiftSettings: features),
    .target(
      name: "MoaiFlowSQLite",
      dependencies: ["CMoaiSystem", "MoaiCRDT", "MoaiFlow", .product(name: "GRDB", package: "GRDB.swift")],
      swiftSettings: features),
    .target(
      name: "MoaiFlowClient",
      dependencies: [
        "CMoaiSystem", "MoaiCRDT", "MoaiFlow",
        .hubProduct(name: "AsyncHTTPClient", package: "async-http-client"),
        .hubProduct(name: "Crypto", package: "swift-crypto"),
        .hubProduct(name: "NIOCore", package: "swift-nio"),
        .hubProduct(name: "NIOHTTP1", package: "swift-nio"),
        .hubProduct(name: "NIOPosix", package: "swift-nio"),
      ],
      swiftSettings: features),
    .target(
      name: "MoaiFlowHub",
      dependencies: [
        "CMoaiSystem", "MoaiCRDT", "MoaiFlow",
        .hubProduct(name: "AsyncHTTPClient", package: "async-http-client"),
        .hubProduct(name: "CoreMetrics", package: "swift-metrics"),
        .hubProduct(name: "Crypto", package: "swift-crypto"),
        .product(name: "DequeModule", package: "swift-collections"),
        .hubProduct(name: "HTTPTypes", package: "swift-http-types"),
        .hubProduct(name: "JWTKit", package: "jwt-kit"),
        .logging,
        .hubProduct(name: "NIOCore", package: "swift-nio"),
        .hubProduct(name: "NIOExtras", package: "swift-nio-extras"),
        .hubProduct(name: "NIOHTTP1", package: "swift-nio"),
        .hubProduct(name: "NIOPosix", package: "swift-nio"),
        .hubProduct(name: "ServiceLifecycle", package: "swift-service-lifecycle"),
        .hubProduct(name: "Tracing", package: "swift-distributed-tracing"),
        .hubProduct(name: "UnixSignals", package: "swift-service-lifecycle"),
      ],
      exclude: ["Page"], swiftSettings: features, plugins: ["EmbedDashboard"]),
    .plugin(name: "EmbedDashboard", capability: .buildTool()),
    .target(
      name: "MoaiFlowTesting",
      dependencies: [
        "CMoaiSystem", "MoaiCRDT", "MoaiFlow", .product(name: "HeapModule", package: "swift-collections"),
      ],
      swiftSettings: features),
    .target(name: "MoaiFlowSetup", dependencies: ["MoaiCRDT", "MoaiFlow"], swiftSettings: features),
    .target(
      name: "MoaiFlowWorkspace",
      dependencies: [
        "CMoaiSystem", "MoaiCRDT", "MoaiFlow", "MoaiFlowSetup", .hubProduct(name: "Crypto", package: "swift-crypto"),
        .hubProduct(name: "Yams", package: "Yams"),
      ],
      swiftSettings: features),
    .target(name: "CMoaiSystem"),
    .target(
      name: "MoaiFlowRunner",
      dependencies: ["CMoaiSystem", "MoaiCRDT", "MoaiFlow", "MoaiFlowSetup", "MoaiFlowWorkspace"],
      swiftSettings: features),
    .executableTarget(
      name: "moai-flow",
      dependencies: [
        "MoaiCRDT", "MoaiFlow", "MoaiFlowClient", "MoaiFlowHub", "MoaiFlowNATS", "MoaiFlowRunner", "MoaiFlowSetup",
        "MoaiFlowSQLite", "MoaiFlowWorkspace", .hubProduct(name: "ArgumentParser", package: "swift-argument-parser"),
        .hubProduct(name: "CoreMetrics", package: "swift-metrics"),
        .logging,
      ],
      swiftSettings: features),
    // The benchmarks and the crash test.
    .executableTarget(
      name: "moai-flow-dev",
      dependencies: [
        "CMoaiSystem", "MoaiCRDT", "MoaiFlow", "MoaiFlowClient", "MoaiFlowHub", "MoaiFlowNATS", "MoaiFlowSQLite",
        .hubProduct(name: "ArgumentParser", package: "swift-argument-parser"),
      ],
      path: "DevTools", swiftSettings: features),
    .executableTarget(
      name: "example-worker", dependencies: ["MoaiFlow", "MoaiFlowClient"], path: "Examples/Swift",
      swiftSettings: features),
    .executableTarget(
      name: "example-research", dependencies: ["MoaiFlowSQLite"], path: "Examples/Research/Swift",
      swiftSettings: features),
    .executableTarget(
      name: "example-main-job", dependencies: ["MoaiFlowSQLite"], path: "Examples/MainJob/Sources",
      swiftSettings: features),
    .executableTarget(
      name: "scenario-driver",
      dependencies: ["MoaiCRDT", "MoaiFlow", "MoaiFlowClient", "MoaiFlowHub", "MoaiFlowSQLite"],
      path: "Tests/Scenarios/drivers/swift", swiftSettings: features),
    .executableTarget(
      name: "simulate",
      dependencies: ["MoaiFlowTesting", .hubProduct(name: "ArgumentParser", package: "swift-argument-parser")],
      swiftSettings: features),
    .executableTarget(
      name: "merge-bench", dependencies: ["CMoaiSystem", "MoaiCRDT", "MoaiMerge"], path: "Tools/merge-bench",
      swiftSettings: features),
    .target(
      name: "FuzzTargets",
      dependencies: [
        "MoaiCRDT", "MoaiFlow", "MoaiFlowCluster", "MoaiFlowRunner", "MoaiFlowSetup", "MoaiFlowWorkspace",
      ],
      path: "Fuzz/Targets",
      swiftSettings: features),
    .executableTarget(name: "fuzz", dependencies: ["FuzzTargets"], path: "Fuzz/Driver", swiftSettings: features),
    .testTarget(
      name: "MoaiCRDTTests", dependencies: ["MoaiCRDT", "MoaiFlowTesting"], swiftSettings: features),
    .testTarget(
      name: "MoaiMergeTests", dependencies: ["MoaiCRDT", "MoaiFlowTesting", "MoaiMerge"], exclude: ["Cases"],
      swiftSettings: features),
    .testTarget(
      name: "MoaiFlowTests",
      dependencies: ["CMoaiSystem", "MoaiCRDT", "MoaiFlow", "MoaiFlowTesting", "MoaiMerge", .logging],
      exclude: [
        "Consensus/votes.txt", "Documents/Cases", "StoredForms/old-versions.txt", "StoredForms/stored-forms.txt",
      ],
      swiftSettings: features),
    .testTarget(
      name: "MoaiFlowSQLiteTests",
      dependencies: [
        "MoaiFlow", "MoaiFlowSQLite", "MoaiFlowTesting", "ProcessTestSupport",
        .product(name: "GRDB", package: "GRDB.swift"),
      ],
      swiftSettings: features),
    .testTarget(
      name: "MoaiFlowClusterTests",
      dependencies: [
        "FuzzTargets", "MoaiCRDT", "MoaiFlow", "MoaiFlowCluster", "MoaiFlowNATS", "MoaiFlowTesting",
        "ProcessTestSupport",
      ],
      swiftSettings: features),
    .testTarget(
      name: "MoaiFlowWorkspaceTests", dependencies: ["MoaiCRDT", "MoaiFlow", "MoaiFlowTesting", "MoaiFlowWorkspace"],
      swiftSettings: features),
    .testTarget(
      name: "MoaiFlowRunnerTests",
      dependencies: ["MoaiCRDT", "MoaiFlow", "MoaiFlowRunner", "MoaiFlowSetup", "MoaiFlowTesting"],
      swiftSettings: features),
    .testTarget(
      name: "DocumentationTests",
      dependencies: ["MoaiCRDT", "MoaiFlow", "MoaiFlowClient", "MoaiFlowSQLite", "MoaiFlowTesting", .logging],
      swiftSettings: features),
    .target(name: "CTestDefaults", path: "Tests/CTestDefaults"),
    // Fixtures for tests that launch `moai-flow`. It has no tests, and is a test target because it imports Testing.
    .testTarget(
      name: "ProcessTestSupport",
      dependencies: [
        "CMoaiSystem", "CTestDefaults", "MoaiCRDT", "MoaiFlow", "MoaiFlowSQLite", "MoaiFlowTesting", "moai-flow",
      ],
      swiftSettings: features),
    .testTarget(
      name: "MoaiFlowHubTests",
      dependencies: [
        "MoaiCRDT", "MoaiFlow", "MoaiFlowClient", "MoaiFlowHub", "MoaiFlowTesting", "ProcessTestSupport", "moai-flow",
        .hubProduct(name: "HTTPTypes", package: "swift-http-types"), .logging,
        .hubProduct(name: "InMemoryTracing", package: "swift-distributed-tracing"),
        .hubProduct(name: "NIOCore", package: "swift-nio"), .hubProduct(name: "NIOPosix", package: "swift-nio"),
      ],
      swiftSettings: features),
    .testTarget(
      name: "MoaiFlowClientTests",
      dependencies: [
        "MoaiCRDT", "MoaiFlow", "MoaiFlowClient", "MoaiFlowSQLite", "MoaiFlowTesting", "ProcessTestSupport",
        "example-main-job", "example-worker", "moai-flow",
      ],
      swiftSettings: features),
    .testTarget(
      name: "CommandLineTests",
      dependencies: [
        "MoaiCRDT", "MoaiFlow", "MoaiFlowNATS", "MoaiFlowSetup", "MoaiFlowSQLite", "MoaiFlowTesting",
        "MoaiFlowWorkspace", "ProcessTestSupport", "moai-flow", "moai-flow-dev",
        .hubProduct(name: "ArgumentParser", package: "swift-argument-parser"),
      ],
      swiftSettings: features),
    .testTarget(
      name: "SimulationTests",
      dependencies: ["MoaiCRDT", "MoaiFlow", "MoaiFlowTesting", "ProcessTestSupport", "simulate"],
      exclude: ["PlantedBugs"],
      swiftSettings: features),
    .testTarget(
      name: "FuzzTests", dependencies: ["FuzzTargets", "MoaiCRDT", "MoaiFlow", "MoaiFlowTesting"],
      swiftSettings: features),
  ],
  swiftLanguageModes: [.v6]
)

// `Tools/test-core` builds only these targets, so that their tests do not wait for the server and its dependencies.
if Context.environment["MOAI_FLOW_CORE"] != nil {
  let core: Set = [
    "CMoaiSystem", "MoaiCRDT", "MoaiMerge", "MoaiFlow", "MoaiFlowTesting", "MoaiCRDTTests", "MoaiMergeTests",
    "MoaiFlowTests",
  ]
  package.targets.removeAll { !core.contains($0.name) }
  package.products.removeAll { !core.contains($0.name) }
  package.dependencies = [collections, log]
}
