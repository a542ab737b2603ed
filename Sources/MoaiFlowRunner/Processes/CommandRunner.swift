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
  /// The secrets of the copied files.
  let secrets: [String]
  var environment: [String: String]
  let sandbox: Sandbox?
  let references: CheckoutReferences?
  var grants = Sandbox.Grants()
  /// Receives the output of the commands as they run.
  var log: AttemptLog?
  /// If this becomes true, the running command is stopped and ``Superseded`` is thrown.
  var isSuperseded: @Sendable () -> Bool = { false }

  struct Superseded: Error {}

  struct Result {
    let ending: CommandEnding
    let log: String

    var failure: CommandFailure? {
      switch ending {
      case .exited(0): nil
      case .exited(126), .exited(127):
        CommandFailure(summary: "exited with \(ending), so a program is missing or not executable", log: log)
      case .exited: CommandFailure(summary: "exited with \(ending)", log: log)
      case .stopped: CommandFailure(summary: "was stopped", log: log)
      default: CommandFailure(summary: "did not finish within the time limit (--timeout)", log: log)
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
  /// - Parameter step: called repeatedly while the command runs. It may block briefly. Return false to stop the command.
  /// - Throws: ``AttemptAborted`` if the attempt was stopped or the disk is full.
  func run(
    _ command: [String], in folder: String, as purpose: String, inputFile: String = "/dev/null",
    pipes: MessagePipes.Ends? = nil, timeout: Duration? = nil, step: (() -> Bool)? = nil
  ) throws -> Result {
    try stop.throwIfRaised()
    try PrivateFiles.write(secrets.joined(separator: "\n").utf8, to: slot.path("secrets"))
    let (log, timeout) = (try logs.newLog(named: "\(logName)-\(purpose)"), max(timeout ?? self.timeout, .zero))
    var environment = environment.merging(slot.environment) { $1 }
    references?.redirect(&environment, to: folder)
    let launch = try sandbox?.launch(command, in: folder, environment: environment, grants: grants) {
      [log = self.log] in log?.add(.note, $0)
    }
    defer {
      launch?.network.close()
      references?.restore(after: folder)
    }
    // The shell reports a missing client with status 127.
    let command = (pipes == nil ? [] : ["/bin/sh", "-c", "exec \"$@\"", "sh"]) + (launch?.command ?? command)
    let supervisor = Supervisor(
      parent: getpid(), folder: folder, inputFile: pipes == nil ? inputFile : Supervisor.pipedInput, logFile: log,
      secretsFile: slot.path("secrets"),
      timeout: timeout, command: command)
    var options = ChildProcess.Options(output: .captured, errors: .appended(toFile: log))
    options.environment = launch?.environment ?? environment
    options.isDetached = true
    options.descriptors[3] = slot.lockDescriptor
    options.descriptors[Supervisor.pipes.input] = pipes?.input
    options.descriptors[Supervisor.pipes.output] = pipes?.output
    let process = try ChildProcess([CurrentProgram.launchPath] + supervisor.arguments, options)
    stop.attach(process)
    defer { stop.attach(nil) }
    // The supervisor enforces the timeout. It does not count the time in which the machine is suspended.
    let deadline = ContinuousClock.now + timeout + .seconds(7 * 86_400)
    var (tail, isStopping) = (LogTail(path: log, kind: purpose == "agent" ? .output : .check), false)
    while process.isRunning, ContinuousClock.now < deadline {
      if step == nil { process.wait(timeout: .milliseconds(100)) }
      if step?() == false || isSuperseded(), !exchange(&isStopping, with: true) { process.send(SIGTERM) }
      tail.copy(to: self.log, isFinal: false)
    }
    tail.copy(to: self.log, isFinal: true)
    let ending = CommandEnding((try? process.readLine(timeout: .seconds(1))) ?? "")
    if ending == nil {
      process.stop()
      Descendants.killAbandoned(in: slot, mark: slot.mark)
    }
    try stop.throwIfRaised()
    if isStopping, step == nil { throw Superseded() }
    switch ending {
    case .stopped where isStopping: return Result(ending: .stopped, log: log)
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

  /// The path of the latest log of an attempt's agent.
  func latest(of logName: String) -> String {
    PathName.of(PrivateFiles.names(in: path).last { $0.hasSuffix("-\(logName)-agent.log") } ?? "", in: path)
  }

  func deleteOldLogs() {
    for name in PrivateFiles.names(in: path).dropLast(RunnerLimits.logCount) { unlink(PathName.of(name, in: path)) }
  }
}
