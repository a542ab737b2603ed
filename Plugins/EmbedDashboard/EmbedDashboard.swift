import Foundation
import PackagePlugin

/// Compiles the files in a target's `Page` folder into the target, as string literals.
///
/// SwiftPM's `embedInCode` generates byte arrays, which take about a hundred times as long to compile.
@main
struct EmbedDashboard: BuildToolPlugin {
  func createBuildCommands(context: PluginContext, target: any Target) throws -> [Command] {
    let folder = target.directoryURL.appending(path: "Page")
    let files = try FileManager.default.contentsOfDirectory(atPath: folder.path).sorted()
      .filter { !$0.hasPrefix(".") }
      .map { folder.appending(path: $0) }
      .filter { ["css", "html", "js"].contains($0.pathExtension) }
    let script = context.package.directoryURL.appending(path: "Plugins/embed-dashboard.sh")
    let output = context.pluginWorkDirectoryURL.appending(path: "PageFile+Texts.swift")
    return [
      .buildCommand(
        displayName: "Embedding the dashboard", executable: URL(filePath: "/bin/sh"),
        arguments: ([script, output] + files).map(\.path), inputFiles: [script] + files, outputFiles: [output])
    ]
  }
}
