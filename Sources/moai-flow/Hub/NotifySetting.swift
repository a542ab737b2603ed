import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

/// The user's notification command.
///
/// It is stored in the user's configuration folder. Neither the API nor a file in a repository can set it.
struct NotifySetting {
  static let timeout = Duration.seconds(30)
  /// The longest text in an event, in Unicode scalars. An event must fit into a pipe's buffer.
  private static let textLimit = 1_000

  /// Nil if there is no home folder.
  let path: String?

  init() {
    let base =
      TargetOptions.value(nil, or: "XDG_CONFIG_HOME") ?? TargetOptions.value(nil, or: "HOME").map { $0 + "/.config" }
    path = base.flatMap { $0.hasPrefix("/") ? $0 + "/moai-flow/notify" : nil }
  }

  /// A shell command. It is read at each use, so that a running hub follows a change.
  var command: String? {
    let stored = path.flatMap(SmallFile.text)?.trimmingCharacters(in: .whitespacesAndNewlines)
    return TargetOptions.value(nil, or: "MOAI_FLOW_NOTIFY") ?? (stored == "" ? nil : stored)
  }

  /// Runs a command with an event as JSON on its standard input, and returns its exit status. It blocks.
  ///
  /// The event's text reaches the command only as data, so the shell never interprets it.
  static func run(_ command: String, event: StateObject) throws(WorkspaceError) -> Int32? {
    let text = String((event["text"]?.stringValue ?? "").unicodeScalars.prefix(textLimit)).harmless
    let title = "MoaiFlow" + (event["project"]?.stringValue.map { ": \($0.harmless)" } ?? "")
    var event = event.setting("text", to: StateValue(text)).setting("title", to: StateValue(title))
    if StateValue.object(event).line.utf8.count >= ChildProcess.inputLimit {
      event = event.setting("subject", to: ["id": event["subject"]?["id"] ?? .null])
    }
    var options = ChildProcess.Options(errors: .inherited)
    options.input = Array((StateValue.object(event).line + "\n").utf8)
    options.environment["MOAI_FLOW_EVENT"] = event["event"]?.stringValue
    (options.environment["MOAI_FLOW_TITLE"], options.environment["MOAI_FLOW_TEXT"]) = (title, text)
    options.isDetached = true
    let child = try ChildProcess(["/bin/sh", "-c", command], options)
    if let status = child.wait(timeout: timeout) { return status }
    // The shell leads its own process group, so this also ends the programs that it started.
    kill(-child.id, SIGKILL)
    child.stop()
    return nil
  }
}
