import Foundation
import MoaiCRDT
package import MoaiFlow

/// The JSON that a coding agent passes to a hook on standard input.
package struct HookInput: Sendable {
  /// The most that is read, in bytes. The input contains the whole text of a file that the agent writes.
  package static let limit = 256 << 20

  let json: StateValue
  /// The client that runs the hook. Cursor and Copilot also run Claude Code's hooks, so the fields decide.
  package let client: ClientKind

  /// - Parameter declared: the client that the hook was installed for.
  package init(_ json: StateValue, declared: ClientKind) {
    self.json = json
    let event = json["hook_event_name"]?.stringValue
    if json["tool_call"] != nil {
      client = .cline
    } else if json["cursor_version"] != nil || event == "preToolUse" {
      client = .cursor
    } else if event == "BeforeTool" || event == "AfterTool" {
      client = .gemini
    } else if json["toolName"] != nil || json["sessionId"] != nil || json["timestamp"] != nil && declared == .claude {
      client = .copilot
    } else {
      client = declared
    }
  }

  /// Blank input counts as an empty object, so that a hook can be tried by hand.
  package init(parsing bytes: [UInt8], declared: ClientKind) throws(WorkspaceError) {
    guard bytes.contains(where: { $0 > 0x20 }) else {
      self.init([:], declared: declared)
      return
    }
    let parser = JSONParser(limits: JSONLimits(bytes: HookInput.limit, depth: JSONLimits.deepest, elements: 20_000_000))
    let json: StateValue
    do { json = try (try? parser.parse(bytes)) ?? parser.parse(HookInput.repairing(bytes)) } catch {
      throw WorkspaceError(.usage, "standard input is not JSON: \(error)")
    }
    guard json.objectValue != nil else { throw WorkspaceError(.usage, "standard input is not a JSON object") }
    self.init(json, declared: declared)
  }

  /// Replaces invalid UTF-8, and escapes of half a surrogate pair, which JavaScript writes for a split emoji.
  static func repairing(_ input: [UInt8]) -> [UInt8] {
    var bytes = Array(String(decoding: input, as: UTF8.self).utf8)
    func unit(at index: Int) -> UInt16? {
      guard index + 6 <= bytes.count, bytes[index] == UInt8(ascii: "\\"), bytes[index + 1] == UInt8(ascii: "u") else {
        return nil
      }
      return UInt16(String(decoding: bytes[(index + 2)..<(index + 6)], as: UTF8.self), radix: 16)
    }
    var index = 0
    while index < bytes.count {
      guard bytes[index] == UInt8(ascii: "\\") else {
        index += 1
        continue
      }
      guard let first = unit(at: index), UTF16.isSurrogate(first) else {
        index += 2
        continue
      }
      let isPair = UTF16.isLeadSurrogate(first) && unit(at: index + 6).map(UTF16.isTrailSurrogate) ?? false
      if !isPair { bytes.replaceSubrange((index + 2)..<(index + 6), with: "fffd".utf8) }
      index += isPair ? 12 : 6
    }
    return bytes
  }

  package var sessionID: String? { text("session_id", "sessionId", "conversation_id") }

  /// The folder that the client opened.
  package var projectFolder: String? { workspaceRoot ?? text("cwd") }

  /// The folder that relative paths start from.
  package var workingFolder: String? { text("cwd") ?? workspaceRoot }

  /// Whether the model gets a session-start hook's output. Gemini CLI drops it after `/clear`.
  package var showsStartContext: Bool { client != .gemini || text("source") != "clear" }

  private var workspaceRoot: String? { json["workspace_roots"]?.arrayValue?.first?.stringValue }

  /// The first of these fields that is a non-empty string.
  func text(_ names: String...) -> String? {
    names.lazy.compactMap { json[$0]?.stringValue }.first { !$0.isEmpty }
  }

  // MARK: Output

  /// The output of a pre-tool hook. Nil if it prints nothing.
  ///
  /// - Parameter refusal: the reason to refuse the tool call, or nil to allow it.
  package func decision(refusal: String?) -> StateValue? {
    // Cursor treats a hook without output as broken.
    guard let reason = refusal.map({ StateValue($0) }) else { return client == .cursor ? ["permission": "allow"] : nil }
    let nested: StateValue = [
      "hookEventName": "PreToolUse", "permissionDecision": "deny", "permissionDecisionReason": reason,
    ]
    switch client {
    case .cursor: return ["permission": "deny", "agent_message": reason, "user_message": reason]
    // Copilot reads the top level, and VS Code's local harness the nested form.
    case .copilot:
      return ["permissionDecision": "deny", "permissionDecisionReason": reason, "hookSpecificOutput": nested]
    case .gemini: return ["decision": "deny", "reason": reason]
    case .claude, .codex, .opencode: return ["hookSpecificOutput": nested]
    // A refusal would end Cline's whole run.
    case .cline: return nil
    }
  }

  /// The output that adds text to the model's context. Nil if it prints nothing.
  ///
  /// - Parameter event: the event's name, if the input has none.
  package func context(_ text: String?, event: String) -> StateValue? {
    guard let context = text.map({ StateValue($0) }) else { return client == .cursor ? [:] : nil }
    let nested: StateValue = [
      "hookEventName": StateValue(self.text("hook_event_name") ?? event), "additionalContext": context,
    ]
    switch client {
    case .cursor: return ["additional_context": context]
    case .copilot: return ["additionalContext": context, "hookSpecificOutput": nested]
    case .claude, .codex, .gemini, .opencode, .cline: return ["hookSpecificOutput": nested]
    }
  }
}
