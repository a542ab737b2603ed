import ArgumentParser
import Foundation
import MoaiFlow

/// `moai-flow-dev`: what the developers of MoaiFlow measure and break it with.
@main
struct DeveloperCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "moai-flow-dev", abstract: "Measure MoaiFlow, and kill it while it writes.", version: Release.version,
    subcommands: [Bench.self, Crash.self, ChildWriter.self, ChildCheck.self])

  /// The program that is measured, which the same build has put beside this one.
  static let product = executable.deletingLastPathComponent().appendingPathComponent("moai-flow")

  /// This program, to be run as its own child.
  static var executable: URL { Bundle.main.executableURL ?? URL(fileURLWithPath: CommandLine.arguments[0]) }

  /// The exit codes are those of `moai-flow`: 1 for a wrong result, 2 for a wrong command line.
  static func main() async {
    do {
      var command = try parseAsRoot()
      if var command = command as? any AsyncParsableCommand { try await command.run() } else { try command.run() }
    } catch {
      let code = exitCode(for: error)
      if error is ExitCode || code == .success { exit(withError: error) }
      let text = message(for: error).replacing("\n", with: " ")
      FileHandle.standardError.write(Data("moai-flow: \(text)\n".utf8))
      Foundation.exit(code == .validationFailure ? 2 : 1)
    }
  }
}
