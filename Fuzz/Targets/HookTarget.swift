import MoaiFlow
import MoaiFlowWorkspace

/// A hook's input: a JSON object, and inside it the text of a shell command.
package enum HookTarget: FuzzTarget {
  package static let name = "hook"
  package static let words = [
    "\"tool_name\"", "\"tool_input\"", "\"file_path\"", "\"command\"", "\\ud83d", "<<-'EOF'\n", "\nEOF\n", "2>&1", "$(",
    "*** Update File: ", "&&",
  ]

  package static func seeds() -> [[UInt8]] {
    [
      #"{"session_id": "a", "cwd": "/p", "tool_name": "Edit", "tool_input": {"file_path": "a \ud83d.txt"}}"#,
      #"{"toolName": "edit", "toolArgs": "{\"replacements\": [{\"filePath\": \"a\"}]}"}"#,
      #"{"tool_name": "Bash", "tool_input": {"command": "(cd a && cat <<-'EOF' > \"b c\"\n\tx\n\tEOF\n) 2>&1 | tee d # e"}}"#,
      #"{"tool_name": "apply_patch", "tool_input": {"command": "*** Begin Patch\n *** Add File: a \n*** End Patch"}}"#,
      #"{"tool_name": "mcp__swarm__reserve", "tool_response": [{"text": "{\"token\": \"t\", \"agent_id\": \"a\"}"}]}"#,
    ].map { Array($0.utf8) }
  }

  package static func check(_ input: [UInt8]) throws(Finding) -> Bool {
    // ShellEffect is left out because it reads the file system.
    let text = String(decoding: input, as: UTF8.self)
    _ = ShellScanner.commands(in: text)
    let words = ShellScanner.commands(in: "echo " + ShellWord.quoted(text)).first?.words.map { Array($0.text.utf8) }
    try Finding.unless(words?.dropFirst() == [Array(text.utf8)], "a quoted word is scanned as \(words ?? [])")

    guard let hook = try? HookInput(parsing: input, declared: .claude) else { return false }
    if case .shell(let command) = ToolCall(hook) { _ = ShellScanner.commands(in: command) }
    _ = (hook.holderInResponse, hook.toolFolder, hook.toolCallKey)
    let agent = ClientSession(hook: hook, environment: [:]).derivedAgent
    try Finding.unless((agent == nil) == (hook.sessionID == nil), "a session id gives no agent name")
    return true
  }
}
