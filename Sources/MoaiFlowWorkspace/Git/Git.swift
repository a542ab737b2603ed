import Foundation
import MoaiFlow

/// Runs the `git` program in a folder.
package struct Git: Sendable {
  /// The exit status and the output of a command.
  package struct Output: Sendable {
    package let status: Int32
    package let bytes: [UInt8]
    /// Standard error. Empty unless ``Git/scratchFolder`` is set.
    package let errors: String

    /// Standard output without its final line feed.
    package var text: String {
      String(decoding: bytes.last == UInt8(ascii: "\n") ? bytes.dropLast() : bytes[...], as: UTF8.self)
    }

    /// The fields of NUL-separated output.
    package var fields: [String] { bytes.split(separator: 0).map { String(decoding: $0, as: UTF8.self) } }
  }

  package var folder: String
  package var environment: [String: String]
  /// `name=value` settings that override the repository's configuration.
  package var settings: [String] = []
  /// A folder for temporary files. With it, errors include git's message and input may have any length.
  package var scratchFolder: String?
  /// A locked file that git keeps open. Git then also runs in its own session, so that Ctrl-C cannot interrupt an update.
  package var lockDescriptor: CInt?
  /// A command that runs git in a sandbox, in the right folder.
  package var launcher: [String]?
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
  package func run(_ arguments: [String], input: [UInt8] = []) throws(WorkspaceError) -> String {
    try output(arguments, input: input).text
  }

  /// - Parameter statuses: the exit statuses that are not errors.
  package func output(
    _ arguments: [String], input: [UInt8] = [], allowing statuses: ClosedRange<Int32> = 0...0
  ) throws(WorkspaceError) -> Output {
    var options = ChildProcess.Options()
    options.environment = environment
    // Reading the status must not take the index lock from an agent's own git command.
    options.environment["GIT_OPTIONAL_LOCKS"] = "0"
    options.environment["PATH"] = environment["PATH"] ?? "/usr/bin:/bin"
    options.descriptors[3] = lockDescriptor
    options.isDetached = lockDescriptor != nil
    let scratch = scratchFolder.map { PathName.of("git-\(UInt64.random(in: 0...UInt64.max))", in: $0) }
    defer { if let scratch { for suffix in [".in", ".err"] { unlink(scratch + suffix) } } }
    if let scratch { options.errors = .appended(toFile: scratch + ".err") }
    if let scratch, input.count > ChildProcess.inputLimit {
      SmallFile.replace(scratch + ".in", with: input)
      options.inputFile = scratch + ".in"
    } else {
      options.input = input
    }
    let command =
      (launcher.map { $0 + ["git"] } ?? ["git", "-C", folder]) + settings.flatMap { ["-c", $0] } + arguments
    let (status, bytes) = try ChildProcess.run(command, options, timeout: timeout)
    let errors = (scratch.flatMap { SmallFile.text($0 + ".err") } ?? "").trimmingCharacters(in: .whitespacesAndNewlines)
    guard statuses.contains(status) else {
      let message =
        errors.isEmpty
        ? "'git \(arguments.joined(separator: " "))' failed in \(folder) (status \(status))"
        : "'git \(arguments.first ?? "")' failed: \(errors.suffix(1_000))"
      throw WorkspaceError(.system, message)
    }
    return Output(status: status, bytes: bytes, errors: errors)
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
