import Foundation
import MoaiFlow

/// Runs the `git` program in a folder.
package struct Git: Sendable {
  private let folder: String
  private let environment: [String: String]
  private let timeout: Duration

  package init(
    in folder: String, environment: [String: String] = ProcessInfo.processInfo.environment,
    timeout: Duration = .seconds(60)
  ) {
    self.folder = folder
    self.environment = environment
    self.timeout = timeout
  }

  /// Returns the standard output of a git command, without its final line feed.
  ///
  /// - Throws: if git is missing, fails or times out.
  @discardableResult
  package func run(_ arguments: [String]) throws(WorkspaceError) -> String {
    var options = ChildProcess.Options()
    options.environment = environment
    // Reading the status must not take the index lock from an agent's own git command.
    options.environment["GIT_OPTIONAL_LOCKS"] = "0"
    options.environment["PATH"] = environment["PATH"] ?? "/usr/bin:/bin"
    let (status, output) = try ChildProcess.run(["git", "-C", folder] + arguments, options, timeout: timeout)
    guard status == 0 else {
      throw WorkspaceError(.system, "'git \(arguments.joined(separator: " "))' failed in \(folder) (status \(status))")
    }
    return String(decoding: output.last == UInt8(ascii: "\n") ? output.dropLast() : output[...], as: UTF8.self)
  }

  /// Runs a command that prints NUL-separated paths relative to the top of the working tree, and makes them absolute.
  func paths(_ arguments: [String]) throws(WorkspaceError) -> [String] {
    let top = try run(["rev-parse", "--show-toplevel"])
    return try run(arguments).utf8.split(separator: 0).map { PathName.of(String(decoding: $0, as: UTF8.self), in: top) }
  }

  /// The files that the next commit changes, except for changes that a merge, rebase, cherry-pick or revert brought in.
  ///
  /// A renamed file is listed under both names.
  package func stagedFiles() throws(WorkspaceError) -> [String] {
    let diff = ["-c", "diff.relative=false", "diff", "--cached", "--name-only", "--no-renames", "-z"]
    var files = try paths(diff)
    for revision in try incomingRevisions() {
      guard let different = try? paths(diff + [revision, "--"]) else { continue }
      files = files.filter(Set(different).contains)
    }
    return files
  }

  /// The revisions whose contents an operation in progress has staged.
  private func incomingRevisions() throws(WorkspaceError) -> [String] {
    let gitFolder = try run(["rev-parse", "--absolute-git-dir"])
    func lines(_ name: String) -> [Substring] {
      (SmallFile.text(PathName.of(name, in: gitFolder)) ?? "").split(whereSeparator: \.isNewline)
    }
    let isRebasing = ["rebase-merge", "rebase-apply"].contains { FileKind(at: PathName.of($0, in: gitFolder)) != .none }
    let squashed = lines("SQUASH_MSG").first { $0.hasPrefix("commit ") }.map { [$0.dropFirst("commit ".count)] } ?? []
    let picked = lines("MERGE_HEAD") + lines("CHERRY_PICK_HEAD") + (isRebasing ? lines("REBASE_HEAD") : []) + squashed
    let revisions =
      picked.filter { $0.allSatisfy(\.isHexDigit) }.map(String.init)
      + (lines("REVERT_HEAD").isEmpty ? [] : ["REVERT_HEAD^"])
    // The pre-merge-commit hook runs before MERGE_HEAD is written.
    let isMerging = ["merge", "pull"].contains { environment["GIT_REFLOG_ACTION"]?.hasPrefix($0) ?? false }
    // AUTO_MERGE holds git's own result. `git stash pop` leaves one too, so it only counts during an operation.
    return revisions.isEmpty && !isMerging ? [] : revisions + ["AUTO_MERGE"]
  }
}
