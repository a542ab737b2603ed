import ArgumentParser
import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// Commands that developers measure with. They stand in a program of their own, `moai-flow-dev`, which this one becomes.
protocol DeveloperTool: ParsableCommand {
  static var name: String { get }
  var arguments: [String] { get }
}

extension DeveloperTool {
  static var configuration: CommandConfiguration {
    CommandConfiguration(commandName: name, abstract: "Run a tool for MoaiFlow's developers.", shouldDisplay: false)
  }

  func run() throws {
    let program = PathName.of("moai-flow-dev", in: PathName.folder(of: CurrentProgram.path))
    var words = ([program, Self.name] + arguments).map { strdup($0) } + [nil]
    execv(program, &words)
    throw Failure(
      .engine,
      "'moai-flow \(Self.name)' is for MoaiFlow's developers, and is not installed here; in a source checkout, run "
        + "'swift run moai-flow-dev \(Self.name)'")
  }
}

enum DeveloperTools {
  struct Bench: DeveloperTool {
    static let name = "bench"
    @Argument(parsing: .captureForPassthrough) var arguments: [String] = []
  }

  struct BenchHello: DeveloperTool {
    static let name = "bench-hello"
    @Argument(parsing: .captureForPassthrough) var arguments: [String] = []
  }

  struct ChildWriter: DeveloperTool {
    static let name = "child-writer"
    @Argument(parsing: .captureForPassthrough) var arguments: [String] = []
  }

  struct Crash: DeveloperTool {
    static let name = "crash"
    @Argument(parsing: .captureForPassthrough) var arguments: [String] = []
  }
}
