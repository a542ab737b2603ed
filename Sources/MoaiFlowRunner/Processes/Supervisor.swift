import CMoaiSystem
import Foundation
import MoaiFlow
package import MoaiFlowWorkspace
import Synchronization

/// The process that runs one agent, check, setup or hook command for a runner, and kills everything that it leaves behind.
///
/// Coding agents start shell commands in new sessions, so killing a process group would miss them. The supervisor kills all
/// ``Descendants`` when the command exits, when the timeout passes, when it receives SIGTERM, and when the runner dies. It
/// then prints a ``CommandEnding``.
///
/// It inherits the slot's lock, so no other runner can use the slot while any of these processes exists.
package struct Supervisor {
  /// The hidden first argument of `moai-flow` that selects the supervisor.
  package static let commandName = "supervise-command"
  /// With this as its input file, a command uses ``pipes``, and only its standard error goes to the log.
  static let pipedInput = "-"
  static let pipes = MessagePipes.Ends(input: 4, output: 5)

  private static let isAskedToStop = Atomic(false)

  /// The runner's process ID.
  let parent: pid_t
  let folder: String
  let inputFile: String
  let logFile: String
  /// A file in the slot with one secret on each line. The secrets in the environment are redacted too.
  let secretsFile: String
  let timeout: Duration
  let command: [String]

  var arguments: [String] {
    [Supervisor.commandName, "\(parent)", folder, inputFile, logFile, secretsFile, "\(timeout.milliseconds)"] + command
  }

  /// The entry point. `arguments` are those after ``commandName``.
  package static func main(_ arguments: [String]) throws(WorkspaceError) -> String {
    guard arguments.count > 6, let parent = pid_t(arguments[0]), let milliseconds = Int64(arguments[5]) else {
      throw WorkspaceError(.usage, "'\(commandName)' is for internal use by 'moai-flow run'")
    }
    let supervisor = Supervisor(
      parent: parent, folder: arguments[1], inputFile: arguments[2], logFile: arguments[3], secretsFile: arguments[4],
      timeout: .milliseconds(milliseconds), command: Array(arguments.dropFirst(6)))
    return try supervisor.run().description
  }

  private func run() throws(WorkspaceError) -> CommandEnding {
    // Tests turn the subreaper off, because macOS has none.
    let isSubreaper = ProcessInfo.processInfo.environment["MOAI_FLOW_SUBREAPER"] != "off" && moai_become_subreaper()
    // With its own name, the supervisor survives a user who kills all `moai-flow` processes, and can clean up.
    moai_set_process_name("moai-supervisor")
    for number in [SIGTERM, SIGINT, SIGHUP] {
      signal(number) { _ in Supervisor.isAskedToStop.store(true, ordering: .relaxed) }
    }
    guard chdir(folder) == 0 else { throw WorkspaceError("cannot enter \(folder)", code: errno) }
    let secrets = SmallFile.text(secretsFile)?.split(separator: "\n").map(String.init) ?? []
    var log = try BoundedLog(
      path: logFile, redactor: Redactor(environment: ProcessInfo.processInfo.environment, secrets: secrets))
    var options = ChildProcess.Options(output: .captured, errors: .captured)
    if inputFile == Supervisor.pipedInput {
      options.descriptors = [STDIN_FILENO: Supervisor.pipes.input, STDOUT_FILENO: Supervisor.pipes.output]
    } else {
      options.inputFile = inputFile
    }
    options.isDetached = true
    options.environment["PWD"] = folder
    let child = try ChildProcess(command, options)
    var descendants = Descendants(of: child.id, in: PathName.folder(of: secretsFile), hasSubreaper: isSubreaper)
    let ending = watch(child, &log) { if isSubreaper { reapOrphans(sparing: child) } else { descendants.track() } }
    // A subreaper without children has no descendants.
    if isSubreaper { descendants.killAll(while: reapChildren) } else { descendants.killAll() }
    // The pipe holds a bounded amount. More can only come from a process that could not be killed.
    for _ in 0..<64 {
      guard let rest = child.readAvailable(waiting: .zero), !rest.isEmpty else { break }
      log.append(rest)
    }
    log.finish()
    return ending
  }

  private func watch(_ child: ChildProcess, _ log: inout BoundedLog, periodically: () -> Void) -> CommandEnding {
    let start = SuspendingClock.now
    var nextDiskCheck = start
    var stopping: (reason: CommandEnding, deadline: SuspendingClock.Instant)?
    while getppid() == parent {
      if let output = child.readAvailable(waiting: .milliseconds(20)) {
        log.append(output)
      } else {
        child.wait(timeout: .milliseconds(20))
      }
      if let status = child.status { return stopping?.reason ?? .exited(status) }
      let now = SuspendingClock.now
      if now >= nextDiskCheck {
        nextDiskCheck = now + .milliseconds(200)
        if PrivateFiles.freeSpace(at: folder) ?? .max < RunnerLimits.freeSpace { return .diskFull }
        periodically()
      }
      if let stopping {
        if now >= stopping.deadline { return stopping.reason }
      } else if Supervisor.isAskedToStop.load(ordering: .relaxed) || now - start >= timeout {
        stopping = (now - start >= timeout ? .timedOut : .stopped, now + RunnerLimits.stopGrace)
        // Coding agents report their cost and save their session on SIGINT.
        kill(-child.id, SIGINT)
      }
    }
    return .stopped
  }

  /// Tests that wait for a daemon to disappear would otherwise see its zombie.
  private func reapOrphans(sparing child: ChildProcess) {
    #if os(Linux)
      let list = try? String(contentsOfFile: "/proc/self/task/\(getpid())/children", encoding: .utf8)
      for orphan in (list ?? "").split(separator: " ").compactMap({ pid_t($0) }) where orphan != child.id {
        waitpid(orphan, nil, WNOHANG)
      }
    #endif
  }

  /// Returns whether a child still runs.
  private func reapChildren() -> Bool {
    var reaped: pid_t
    repeat { reaped = waitpid(-1, nil, WNOHANG) } while reaped > 0
    return reaped == 0 || errno != ECHILD
  }
}

/// How a supervised command ended. The supervisor prints its description.
enum CommandEnding: Equatable, Sendable, LosslessStringConvertible {
  case exited(Int32)
  case timedOut, stopped, diskFull

  var description: String {
    switch self {
    case .exited(let status): "\(status)"
    case .timedOut: "timeout"
    case .stopped: "stopped"
    case .diskFull: "disk"
    }
  }

  init?(_ text: String) {
    let named = [CommandEnding.timedOut, .stopped, .diskFull].first { $0.description == text }
    guard let ending = Int32(text).map(CommandEnding.exited) ?? named else { return nil }
    self = ending
  }
}
