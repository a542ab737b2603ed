// swift-tools-version:6.2
import PackageDescription

let package = Package(
  name: "MainJob",
  platforms: [.macOS(.v15)],
  // Without traits, SwiftPM does not fetch the dependencies of the hub.
  dependencies: [.package(name: "moai-flow", path: "../..", traits: [])],
  targets: [
    .executableTarget(
      name: "MainJob", dependencies: [.product(name: "MoaiFlowSQLite", package: "moai-flow")], path: "Sources")
  ]
)
