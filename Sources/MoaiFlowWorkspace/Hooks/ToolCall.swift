import Foundation
import MoaiCRDT
package import MoaiFlow

/// The tool call that a hook's input describes, reduced to its effect on files.
///
/// Sources: the hook references of Claude Code, Codex, Cursor, GitHub Copilot and Gemini CLI.
package enum ToolCall: Equatable, Sendable {
  /// Changes these files. Relative paths start from the input's working folder.
  case edit([String])
  case shell(String)
  /// An editing or shell tool whose input has no known form.
  case unreadable(tool: String)
  case other

  private static let shellTools: Set = [
    "bash", "shell", "exec_command", "local_shell", "run_shell_command", "run_in_terminal", "powershell",
  ]
  private static let readerPrefixes = ["read", "view", "search", "grep", "glob", "list", "ls", "mcp"]
  private static let editorWords = ["edit", "write", "replace", "patch", "create_file", "delete"]
  private static let pathFields = ["file_path", "path", "filePath", "notebook_path", "notebookPath"]

  package init(_ input: HookInput) {
    let tool = input.toolName
    let arguments = input.toolArguments
    let text = ["command", "cmd", "patchText", "patch", "input"].lazy.compactMap { arguments[$0] }.first ?? arguments
    if ToolCall.shellTools.contains(tool) {
      let command =
        text.stringValue ?? text.arrayValue?.compactMap(\.stringValue).map(ShellWord.quoted).joined(separator: " ")
      self = command.map { .shell($0) } ?? .unreadable(tool: tool)
      return
    }
    guard !ToolCall.readerPrefixes.contains(where: tool.hasPrefix), input.client != .cline else {
      self = .other
      return
    }
    let edits = [arguments] + (arguments["replacements"]?.arrayValue ?? []) + (arguments["edits"]?.arrayValue ?? [])
    var files = edits.flatMap { edit in ToolCall.pathFields.compactMap { edit[$0]?.stringValue } }
    // Gemini CLI's editing tools drop a leading @.
    if input.client == .gemini { files += files.filter { $0.hasPrefix("@") }.map { String($0.dropFirst()) } }
    files += ToolCall.files(inPatch: text.stringValue ?? "")
    if !files.isEmpty {
      self = .edit(files)
    } else if tool.isEmpty || !tool.contains("todo") && ToolCall.editorWords.contains(where: tool.contains) {
      self = .unreadable(tool: tool)
    } else {
      self = .other
    }
  }

  /// The files that a patch in Codex's format names. Codex trims each heading before it reads the path.
  static func files(inPatch patch: String) -> [String] {
    let headings = ["*** Add File:", "*** Update File:", "*** Delete File:", "*** Move to:"]
    return patch.utf8.split(separator: UInt8(ascii: "\n")).compactMap { bytes in
      guard bytes.first(where: { $0 > 0x20 }).map({ $0 == UInt8(ascii: "*") || $0 >= 0x80 }) ?? false else {
        return nil
      }
      let line = String(decoding: bytes, as: UTF8.self).trimmingCharacters(in: .whitespacesAndNewlines)
      return headings.first(where: line.hasPrefix).map {
        line.dropFirst($0.count).trimmingCharacters(in: .whitespacesAndNewlines)
      }
    }
  }
}

extension HookInput {
  /// In lower case. Empty if the input names no tool.
  package var toolName: String { text("tool_name", "toolName")?.lowercased() ?? "" }

  var toolArguments: StateValue {
    let arguments = json["tool_input"] ?? json["toolArgs"] ?? [:]
    // Copilot sometimes passes JSON as a string.
    return arguments.stringValue.flatMap { try? JSONParser().parse($0) } ?? arguments
  }

  /// The folder in which the tool runs, which a shell tool may override.
  package var toolFolder: String? {
    let arguments = toolArguments
    let own = ["workdir", "working_directory", "dir_path", "cwd"].lazy.compactMap { arguments[$0]?.stringValue }.first
    guard let own, !own.isEmpty else { return workingFolder }
    return workingFolder.map { PathName.absolute(own, from: $0) } ?? own
  }

  /// A key that is the same before and after one tool call.
  package var toolCallKey: String {
    SmallFile.name(for: (sessionID ?? "") + "\n" + (text("tool_use_id") ?? JSONWriter.text(toolArguments)))
  }

  /// The calling agent, as a response of the swarm's `reserve` or `task_claim` identifies it.
  package enum Holder: Equatable, Sendable {
    case agent(AgentID)
    /// A claim's response names no agent, but the swarm knows who holds this lease.
    case ofLease(handle: String)
  }

  package var holderInResponse: Holder? {
    let tool = toolName
    guard tool.hasSuffix("reserve") || tool.hasSuffix("task_claim") else { return nil }
    func holder(in value: StateValue, depth: Int) -> Holder? {
      guard depth < 8 else { return nil }
      if value["handle"] != nil { return value["agent_id"]?.stringValue.flatMap { try? .agent(AgentID($0)) } }
      if let tasks = value["tasks"]?.arrayValue {
        return tasks.first?["lease"]?["handle"]?.stringValue.map { .ofLease(handle: $0) }
      }
      // Clients wrap the response in their own objects, and often pass it as text.
      let inner =
        value.arrayValue ?? value.objectValue?.fields.map(\.value)
        ?? value.stringValue.flatMap { try? JSONParser().parse($0) }.map { [$0] } ?? []
      return inner.lazy.compactMap { holder(in: $0, depth: depth + 1) }.first
    }
    let response = ["tool_response", "tool_output", "tool_result", "toolResult"].lazy.compactMap { json[$0] }.first
    return response.flatMap { holder(in: $0, depth: 0) }
  }
}
