import Foundation
import MoaiFlow
package import MoaiFlowWorkspace

// The runner starts every command at the top of a clone. A command for another folder starts with `cd FOLDER &&`, and is
// saved in that form.
extension ProjectRepository {
  /// Makes a typed command run where the user's shell would run it: in the folder where they started.
  ///
  /// The only exception is a command that cannot work there, because it names a file that only a parent folder has.
  package func placing(typed command: String) -> String {
    guard !startFolder.isEmpty, !command.allSatisfy(\.isWhitespace) else { return command }
    if let folder = ProjectRepository.leadingFolder(of: command), "\(folder)/".hasPrefix("\(startFolder)/") {
      return command
    }
    let components = PathName.components(of: startFolder)
    let folders = (0...components.count).reversed().map { components.prefix($0).joined(separator: "/") }
      .filter { $0.isEmpty || isShared($0) }
    let paths = ProjectRepository.paths(in: command).filter { path in folders.contains { isShared("./\($0)/\(path)") } }
    let possible = folders.first { folder in paths.allSatisfy { isShared("./\(folder)/\($0)") } }
    return ProjectRepository.placing(command, in: possible ?? folders[0])
  }

  static func placing(_ command: String, in folder: String) -> String {
    folder.isEmpty ? command : "cd \(ShellWord.quoted(folder)) && \(command)"
  }

  /// The folder that a command changes to before it does anything else. Empty for the top folder.
  static func leadingFolder(of command: String) -> String? {
    let changes = ShellScanner.commands(in: command).map { $0.words.map(\.text) }.prefix {
      $0.count == 2 && $0[0] == "cd"
    }
    guard !changes.isEmpty, !changes.contains(where: { $0[1].hasPrefix("/") }) else { return changes.last?[1] }
    var components: [String] = []
    for name in changes.flatMap({ PathName.components(of: $0[1]) }) where name != "." {
      if name == "..", !components.isEmpty { components.removeLast() } else { components.append(name) }
    }
    return components.joined(separator: "/")
  }

  /// The words that can only be paths. A plain word such as `go` or `test` may be a program or a subcommand.
  private static func paths(in command: String) -> [String] {
    ShellScanner.commands(in: command).flatMap { command -> [String] in
      let words = command.words.filter { !$0.isDynamic }.map(\.text)
      let folders = zip(words, words.dropFirst()).filter { ["cd", "-C"].contains($0.0) }.map(\.1)
      // Unlike most build tools, make does not search the parent folders.
      let implied = words.first == "make" && !words.contains { ["-C", "-f"].contains($0) } ? ["Makefile"] : []
      let named = words.flatMap { $0.split(separator: "=") }.filter { $0.contains("/") || $0.contains(".") }
      return (folders + implied + named.map(String.init)).filter { !$0.hasPrefix("/") }
    }
  }

  /// Whether a path exists in the user's checkout and is not ignored.
  private func isShared(_ path: String) -> Bool {
    FileKind(at: PathName.of(path, in: checkout.root)) != .none
      && (try? git.output(["check-ignore", "-q", "--", path], allowing: 0...128).status) == 1
  }

  /// Rejects a check that was saved for another subproject, because it would pass whatever happens to this one.
  package func requireOwnCheck(_ saved: String) throws(WorkspaceError) {
    guard !subfolder.isEmpty, let folder = ProjectRepository.leadingFolder(of: saved),
      !ShellWord.words(of: saved).dropFirst(2).contains(where: { "/\($0)/".contains("/\(subfolder)/") }),
      let other = FileKind.real(PathName.absolute(folder, from: checkout.root)),
      ProjectDetector(folder: other).isProject, PathName.relative("\(checkout.root)/\(subfolder)", to: other) == nil,
      PathName.relative(other, to: "\(checkout.root)/\(subfolder)") == nil
    else { return }
    throw WorkspaceError(
      .usage,
      "the check in \(OptionsFile.name) tests \(folder), but you are in \(subfolder); pass --check for this folder, or start in the top folder to use the saved check"
    )
  }
}

extension RunnerSettings {
  /// One sentence that says where the check runs.
  package var checkFolderText: String {
    let folder = ProjectRepository.leadingFolder(of: check) ?? ""
    return "The check runs in \(folder.isEmpty ? "the repository's top folder" : "the folder \(folder.harmless)")."
  }
}
