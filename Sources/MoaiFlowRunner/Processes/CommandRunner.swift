import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// Runs the commands of one attempt, each under a ``Supervisor`` and with a log of its own.
struct CommandRunner: Sendable {
  /// The variable that marks all processes of a slot's current user.
  static let markVariable = "MOAI_FLOW_RUN_ID"

  let slot: Slot
  let logs: LogFolder
  /// The part of the logs' names that identifies the attempt.
  let logName: String
  let timeout: Duration
  let stop: StopSignal
  var environment: [String: String]

  struct Result {
    let ending: CommandEnding
    let log: String

    var failure: CommandFailure? {
      switch ending {
      case .exited(0): nil
      case .exited(126), .exited(127):
        CommandFailure(summary: "exited with \(ending), so a program is missing or not executable", log: log)
      case .exited: CommandFailure(summary: "exited with \(ending)", log: log)
      default: CommandFailure(summary: "did not finish within --timeout", log: log)
      }
    }
  }

  func shell(
    _ script: String, in folder: String, as purpose: String, inputFile: String = "/dev/null", timeout: Duration? = nil
  ) throws -> Result {
    try run(["/bin/sh", "-c", script], in: folder, as: purpose, inputFile: inputFile, timeout: timeout)
  }

  /// Blocks until the command and all processes that it started have ended.
  ///
  /// - Throws: ``AttemptAborted`` if the attempt was stopped or the disk is full.
  func run(
    _ command: [String], in folder: String, as purpose: String, inputFile: String = "/dev/null",
    timeout: Duration? = nil
  ) throws -> Result {
    try stop.throwIfRaised()
    let (log, timeout) = (try logs.newLog(named: "\(logName)-\(purpose)"), max(timeout ?? self.timeout, .zero))
    let supervisor = Supervisor(
      parent: getpid(), folder: folder, inputFile: inputFile, logFile: log, timeout: timeout, command: command)
    var options = ChildProcess.Options(output: .captured, errors: .appended(toFile: log))
    options.environment = environment.merging(slot.environment) { $1 }
    options.isDetached = true
    options.inheritedDescriptor = slot.lockDescriptor
    let process = try ChildProcess([CurrentProgram.launchPath] + supervisor.arguments, options)
    stop.attach(process)
    defer { stop.attach(nil) }
    // The supervisor enforces the timeout. It does not count the time in which the machine is suspended.
    let ending = CommandEnding((try? process.readLine(timeout: timeout + .seconds(7 * 86_400))) ?? "")
    process.wait(timeout: .seconds(10))
    if ending == nil {
      process.stop()
      ProcessTable.killProcesses(with: CommandRunner.markVariable, equalTo: slot.mark)
    }
    try stop.throwIfRaised()
    switch ending {
    case .diskFull: throw AttemptAborted(outcome: .halted(SlotFolder.lowSpaceMessage(folder)))
    case nil, .stopped:
      let failure = CommandFailure(summary: "lost its supervisor process", log: log)
      throw AttemptAborted(outcome: .failed(failure.text(about: "the \(purpose) command"), mayRetry: true))
    case let ending?: return Result(ending: ending, log: log)
    }
  }
}

/// The folder with the output of a project's latest commands. File names sort by time.
struct LogFolder: Sendable {
  let path: String

  func newLog(named name: String) throws(WorkspaceError) -> String {
    let milliseconds = Int64(Date().timeIntervalSince1970 * 1_000)
    let log = PathName.of("\(milliseconds)-\(name).log", in: path)
    try PrivateFiles.write([], to: log)
    return log
  }

  func deleteOldLogs() {
    for name in PrivateFiles.names(in: path).dropLast(RunnerLimits.logCount) { unlink(PathName.of(name, in: path)) }
  }
}
