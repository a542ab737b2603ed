import ArgumentParser
import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowRunner
import MoaiFlowWorkspace

/// `run --detach`: repeats the command in a session of its own, which outlives the terminal.
enum DetachedRun {
  private static let startLimit = Duration.seconds(600)

  /// Returns once the run is recorded. An earlier failure is shown here, with its exit status.
  static func start(in repository: ProjectRepository, output: OutputOptions) async throws {
    let log = try SlotFolder(for: repository).newRunLog()
    let marker = log + ".started"
    defer { unlink(marker) }
    var arguments = Array(CommandLine.arguments.dropFirst())
    arguments.insert("--started-file=\(marker)", at: arguments.firstIndex(of: "--") ?? arguments.endIndex)
    var options = ChildProcess.Options(output: .appended(toFile: log), errors: .appended(toFile: log))
    options.isDetached = true
    let child = try ChildProcess([CurrentProgram.launchPath] + arguments, options)
    let deadline = ContinuousClock.now + startLimit
    while child.isRunning, FileKind(at: marker) == .none, .now < deadline {
      try await Task.sleep(for: .milliseconds(50))
    }
    guard let number = SmallFile.text(marker).flatMap({ Int($0) }) else {
      guard let status = child.status else {
        child.stop()
        throw Failure(.engine, "the run did not start within 10 minutes; its output is in \(log)")
      }
      for line in (SmallFile.text(log) ?? "").split(separator: "\n") { Terminal.writeError(String(line)) }
      throw ExitCode(status)
    }
    if output.json {
      return try output.write(["run": StateValue(number), "pid": StateValue(Int(child.id)), "log": StateValue(log)])
    }
    try Terminal.write(
      """
      Started run \(number) in the background, as process \(child.id). Its output goes to \(log)
      To see its progress: moai-flow runs report
      To stop it: moai-flow runs stop
      """)
  }
}
