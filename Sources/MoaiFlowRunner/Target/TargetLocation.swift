import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// The target cannot be read or moved for now, because its server is unreachable or the branch is checked out.
struct TargetUnavailable: Error, CustomStringConvertible {
  let cause: WorkspaceError
  /// How long landing waits for the target after the last agent has finished.
  let patience: Duration

  var description: String { cause.description }
}

/// The repository that has the target branch: the project's own, or a remote one.
///
/// Both cases use `git ls-remote` and `git push`, because a push is git's only conditional update of two refs that also
/// works remotely.
struct TargetLocation: Sendable {
  let remote: String?
  let repository: ProjectRepository
  let isPartialClone: Bool

  init(remote: String?, repository: ProjectRepository) {
    self.remote = remote
    self.repository = repository
    isPartialClone = PrivateFiles.names(in: "\(repository.checkout.commonFolder)/objects/pack").contains {
      $0.hasSuffix(".promisor")
    }
  }

  /// Git has accepted the working tree's owner, but `safe.directory` does not cover its `.git`.
  private var trust: String { "-c " + ShellWord.quoted("safe.directory=\(address)") }

  private var address: String { remote ?? repository.checkout.commonFolder }

  /// The commits of the refs that match the patterns, by name. They are fetched if necessary.
  func refs(_ patterns: [String], using git: Git) throws -> [String: ObjectID] {
    var refs: [String: ObjectID] = [:]
    let server = remote == nil ? ["--upload-pack=git \(trust) upload-pack"] : []
    for line in try read(["ls-remote"] + server + ["--", address] + patterns, using: git).split(separator: "\n") {
      refs[String(line).afterTab] = String(line.prefix(while: \.isHexDigit))
    }
    guard remote != nil, !refs.isEmpty else { return refs }
    let options = ["-q", "--no-tags", "--no-write-fetch-head", "--no-recurse-submodules", "--refmap="]
    _ = try read(["fetch"] + options + ["--", address] + Set(refs.values), using: git)
    return refs
  }

  /// Sets all refs or none.
  ///
  /// - Parameter expected: the value that each ref must have. An empty value means that the ref must not exist.
  /// - Returns: git's message if the push failed or may have failed.
  func push(_ updates: [String: ObjectID], ifUnchanged expected: [String: ObjectID], using git: Git) throws -> String? {
    // In a partial clone, git 2.39 deadlocks when it receives a commit that came from the server.
    if remote == nil, isPartialClone {
      let lines = updates.map { ref, new in
        expected[ref] == "" ? "create \(ref) \(new)\n" : "update \(ref) \(new)\(expected[ref].map { " " + $0 } ?? "")\n"
      }
      let output = try git.output(["update-ref", "--stdin"], input: Array(lines.joined().utf8), allowing: 0...255)
      return output.status == 0 ? nil : message(output)
    }
    // The receiving side does not inherit `-c` settings.
    let settings = ProjectRepository.overrides + ["receive.denyCurrentBranch=refuse", "receive.autogc=false"]
    var arguments = ["push", "-q", "--no-verify", "--no-signed", "--no-follow-tags", "--recurse-submodules=no"]
    if remote == nil {
      arguments.append("--receive-pack=git \(trust) \(settings.map { "-c \($0) " }.joined())receive-pack")
    }
    if updates.count > 1 || updates[TargetBranch.trialRef] != nil { arguments.append("--atomic") }
    arguments += expected.map { "--force-with-lease=\($0):\($1)" }.sorted()
    arguments += ["--", address] + updates.sorted { $0.key < $1.key }.map { "\($1):\($0)" }
    let output = try git.output(arguments, allowing: 0...255)
    if output.errors.contains("--atomic") {
      throw WorkspaceError(
        .refused, "the remote does not support atomic pushes; omit --remote, and push the target branch yourself")
    }
    // Git exits with 1 if the other side rejects an update.
    if output.status > 1, remote != nil { throw unavailable("push", output) }
    return output.status == 0 ? nil : message(output)
  }

  /// Pushes skip the hook that would upload large files.
  func uploadLargeFiles(of commit: ObjectID, using git: Git) throws {
    if remote != nil, try repository.usesLFS(at: commit) {
      _ = try read(["lfs", "push", address.hasPrefix("/") ? "file://" + address : address, commit], using: git)
    }
  }

  private func read(_ arguments: [String], using git: Git) throws -> String {
    let output = try git.output(arguments, allowing: 0...255)
    guard output.status == 0 else { throw unavailable(arguments[0], output) }
    return output.text
  }

  private func unavailable(_ command: String, _ output: Git.Output) -> TargetUnavailable {
    TargetUnavailable(
      cause: WorkspaceError(.system, "'git \(command)' failed for the target branch: \(message(output))"),
      patience: remote == nil ? RunnerLimits.localTargetWait : RunnerLimits.remoteOutage)
  }

  private func message(_ output: Git.Output) -> String { output.errors.withoutCredentials.oneLine(bytes: 600) }
}

extension String {
  /// The text without the user names and passwords of its URLs.
  package var withoutCredentials: String { replacing(/:\/\/[^\/@\s]+@/, with: "://") }
}
