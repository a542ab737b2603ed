import MoaiFlow
import MoaiFlowSetup

/// A coding agent that `init` can set up. To add one, write a file like those next to this one and list it in ``all``.
package struct CodingAgent: Sendable {
  package static let all: [CodingAgent] = [.claudeCode, .codex, .cursor, .vsCode, .geminiCLI, .openCode]
  package static var names: String { all.map(\.name).joined(separator: ", ") }

  /// The value of `--client`.
  package let name: String
  package let title: String
  package let kind: ClientKind
  /// Its names on the PATH.
  let programs: [String]
  /// Files and folders, in a project or in the home folder, that show that it is in use.
  let traces: [String]
  /// The file with its instructions for all projects. Nil if it has none.
  let userInstructions: (@Sendable (SetupScope) -> String)?
  /// What `init` adds to its configuration files.
  package let files: @Sendable (SetupScope) -> [SetupWish]
  /// The user's next step, as the rest of a sentence that begins with the title.
  package let nextStep: String
  /// Reads the client's own state for reasons why it would not run the server or the hooks. Nil if that is not possible.
  var obstacles: (@Sendable (SetupScope) -> [Finding])?
  /// The command that sends text to an idle session. Nil if the idle hook's exit code wakes it, or if nothing can.
  package var wake: (@Sendable (_ session: String, _ text: String) -> [String])?
}

/// The parts that one configuration file should contain.
package struct SetupWish: Sendable {
  /// An absolute path, or one from the folder that is set up.
  package let name: String
  /// The contents of a new file before the parts are added.
  var seed: SetupValue?
  var parts: [SetupPart]
}

/// A moment at which a client runs `moai-flow hook`.
package enum HookMoment: String, CaseIterable, Sendable {
  case sessionStart = "session-start"
  case sessionEnd = "session-end"
  case afterTool = "after-tool"
  /// A turn has ended, and the model does nothing until it is woken.
  case idle
}
