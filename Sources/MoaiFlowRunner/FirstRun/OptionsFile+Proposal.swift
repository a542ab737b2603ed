import MoaiCRDT
import MoaiFlow
package import MoaiFlowWorkspace

extension OptionsFile {
  /// Whether the options name both an agent and a check.
  package var isComplete: Bool { self[.check] != nil && (self[.command] != nil || !list(.with).isEmpty) }

  /// Adds the settings of a first run. Options that the user gave stay.
  package func proposal(for repository: ProjectRepository) throws(WorkspaceError) -> OptionsFile {
    var options = self
    func propose(_ key: Key, _ value: StateValue?) { if self[key] == nil { options.override(key, with: value) } }
    if self[.check] == nil {
      guard
        let commands = ProjectDetector(folder: PathName.joining(repository.checkout.root, repository.subfolder))
          .commands
      else {
        throw WorkspaceError(
          .usage,
          "--check is missing, and no test command was detected; give the command that tests the project, such as --check 'make test'"
        )
      }
      propose(.check, StateValue(repository.inSubfolder(commands.check)))
      propose(.setup, commands.setup.map { StateValue(repository.inSubfolder($0)) })
      propose(
        .cache,
        StateValue(
          strings: commands.caches.map {
            $0 == "node_modules" ? $0 : PathName.of($0, in: PathName.joining("/", repository.subfolder))
          }))
    }
    if !options.isComplete {
      guard let agent = ["claude", "codex"].first(where: { ProgramPath(repository.environment).find($0) != nil }) else {
        throw WorkspaceError(
          .usage,
          "no coding agent was chosen, and neither claude nor codex is on your PATH; install one, name another with --with, or give --command"
        )
      }
      options.override(.with, with: [StateValue(agent)])
    }
    // A script may report no cost, and Codex reports only tokens.
    if options[.command] == nil, options[.taskBudget] == nil {
      let agents = options.list(.with) + (options[.review]?.stringValue.map { [$0] } ?? [])
      propose(
        .budget,
        options[.price] != nil || agents.allSatisfy { $0.hasPrefix("claude") || $0 == "me" } ? "20" : "10M tokens")
    }
    if Bubblewrap.isSupported(in: repository.environment) { propose(.sandbox, true) }
    propose(.protectTests, true)
    return options
  }

  /// One line for each option, as it would be typed.
  package var lines: [String] {
    Key.allCases.flatMap { key -> [String] in
      guard let value = self[key] else { return [] }
      if let isOn = value.boolValue { return ["--\(isOn ? "" : "no-")\(key.rawValue)"] }
      return (value.arrayValue ?? [value]).map {
        "--\(key.rawValue) \(ShellWord.quoted(($0.stringValue ?? $0.line).withoutCredentials))"
      }
    }
  }
}

extension ProjectRepository {
  /// Rejects a check that was saved for another subproject, because it would pass whatever happens to this one.
  package func requireOwnCheck(_ saved: String) throws(WorkspaceError) {
    let words = ShellWord.words(of: saved)
    guard !subfolder.isEmpty, words.count > 2, words[0] == "cd",
      !words.contains(where: { "/\($0)/".contains("/\(subfolder)/") }),
      let other = FileKind.real(PathName.absolute(words[1], from: checkout.root)),
      ProjectDetector(folder: other).isProject, PathName.relative("\(checkout.root)/\(subfolder)", to: other) == nil
    else { return }
    throw WorkspaceError(
      .usage,
      "the check in \(OptionsFile.name) tests \(words[1]), but you are in \(subfolder); pass --check for this folder, or start in the top folder to use the saved check"
    )
  }

  /// Commands run at the top of a checkout. One that was typed in a monorepo's subproject is meant for that folder.
  package func inSubfolder(_ command: String) -> String {
    let words = command.split { $0.isWhitespace || "'\";=&()".contains($0) }.map { $0.trimmingPrefix("./") }
    func exists(_ word: Substring, in folder: String) -> Bool {
      FileKind(at: "\(checkout.root)/\(folder)/\(word)") != .none
    }
    guard !subfolder.isEmpty, words.first != "cd",
      !words.contains(where: {
        ($0 == subfolder || $0.contains { "./".contains($0) }) && exists($0, in: ".") && !exists($0, in: subfolder)
      })
    else { return command }
    return "cd \(ShellWord.quoted(subfolder)) && \(command)"
  }
}
