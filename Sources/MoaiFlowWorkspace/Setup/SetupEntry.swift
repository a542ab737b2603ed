import Foundation
import MoaiCRDT
import MoaiFlow

// Reads the server entry or hook that a client's file has, whichever version of `init` or whichever person wrote it.
extension StateValue {
  /// Fields that `init` has changed or made optional, with the values that it may have written.
  private static let variants: [UTF8String: [StateValue?]] = [
    "matcher": ["Edit|Write|NotebookEdit", "apply_patch|Edit|Write", "Write|Delete", "write_file|replace"],
    "env_vars": [["MOAI_FLOW_TOKEN"]], "env": [nil], "default_tools_approval_mode": [nil, "approve"],
    "trust": [nil, true],
  ]
  private static let commandFields: Set<UTF8String> = ["command", "args", "bash"]

  /// The hook's shell command. Nil for a server entry.
  var shellCommand: String? {
    if let hooks = self["hooks"]?.arrayValue { return hooks.first?.shellCommand }
    return self["args"] == nil ? (self["command"] ?? self["bash"])?.stringValue : nil
  }

  /// The words of the command that the entry runs.
  var command: [String] {
    if let line = shellCommand { return ShellWord.words(of: line) }
    let program = self["command"].map { $0.arrayValue ?? [$0] } ?? []
    return (program + (self["args"]?.arrayValue ?? [])).compactMap(\.stringValue)
  }

  /// Whether some version of `init`, with any options and on any machine, could have written this in place of `current`.
  func isCopy(of current: StateValue) -> Bool {
    if let text = stringValue {
      let texts = AgentInstructions.knownTexts
      return self == current || texts.contains(text) && texts.contains(current.stringValue ?? "")
    }
    return portableArguments == current.portableArguments && hasSettings(of: current)
  }

  private var portableArguments: [String]? {
    guard var arguments = Launcher.parse(command)?.arguments else { return nil }
    if let place = arguments.firstIndex(of: "--project"), place + 1 < arguments.count {
      arguments.removeSubrange(place...(place + 1))
    }
    return arguments
  }

  /// Compares everything except the commands.
  private func hasSettings(of current: StateValue) -> Bool {
    switch (self, current) {
    case (.array(let own), .array(let theirs)):
      return own.count == theirs.count && zip(own, theirs).allSatisfy { $0.hasSettings(of: $1) }
    case (.object(let own), .object(let theirs)):
      return Set((own.fields + theirs.fields).map(\.name)).subtracting(StateValue.commandFields).allSatisfy { name in
        if StateValue.variants[name]?.contains(own[name]) == true { return true }
        guard let value = own[name], let other = theirs[name] else { return false }
        return value.hasSettings(of: other)
      }
    default: return self == current
    }
  }
}

extension [String] {
  /// The word after an option.
  func value(of option: String) -> String? {
    firstIndex(of: option).flatMap { $0 + 1 < count ? self[$0 + 1] : nil }
  }
}
