import Foundation
import MoaiFlow
import MoaiFlowWorkspace
import Synchronization

/// The line of a commit message that identifies landed work.
struct Trailer: Hashable, Sendable, CustomStringConvertible {
  /// The format that makes `git log` print the trailers of a commit, separated by tabs.
  static let format = "%(trailers:key=Moai-Task,key=Moai-Source,unfold,separator=%x09)"

  let description: String

  init(task: TaskID) { description = "Moai-Task: \(task)" }

  /// Identifies work that belongs to no task.
  init(source: ObjectID) { description = "Moai-Source: \(source)" }
}

/// The branch on which work lands, in the project's repository or in a remote one.
///
/// Both cases use `git ls-remote` and `git push`, because a push is git's only conditional update of two refs that also
/// works remotely.
final class TargetBranch: Sendable {
  private struct History {
    var tip: ObjectID?
    var commits: [String: ObjectID] = [:]
  }

  let name: String
  private let remote: String?
  private let repository: ProjectRepository
  /// The trailers in the history of the last tip. A new tip costs only a scan of its new commits.
  private let history = Mutex(History())

  init(_ settings: RunnerSettings, in repository: ProjectRepository) {
    (name, remote, self.repository) = (settings.branch, settings.remote, repository)
  }

  private var ref: String { "refs/heads/\(name)" }
  private var fenceRef: String { "refs/moai/fence/\(name)" }
  private var location: String { remote ?? repository.checkout.commonFolder }

  /// Moving a branch that is checked out would make its working tree appear to undo the change.
  func requireNotCheckedOut() throws(WorkspaceError) {
    var folder = ""
    for field in remote == nil ? try repository.git.output(["worktree", "list", "--porcelain", "-z"]).fields : [] {
      if field.hasPrefix("worktree ") { folder = String(field.dropFirst("worktree ".count)) }
      guard field == "branch \(ref)" else { continue }
      throw WorkspaceError(
        .usage,
        "the target branch \(name) is checked out in \(folder), and moving it would make the files there look modified; "
          + "switch to another branch there, or choose another target with --into")
    }
  }

  /// A push sends all ancestors of a commit, and the runner's pushes skip the user's `pre-push` hook.
  private func requirePublished(_ commit: ObjectID) throws(WorkspaceError) {
    guard let remote else { return }
    let git = repository.git
    let lines = try retrying(["ls-remote", "--heads", "--", remote], using: git).split(separator: "\n")
    let tips = Set(lines.map { String($0.prefix(while: \.isHexDigit)) }).sorted()
    let countUnpublished = ["rev-list", "--count", "--ignore-missing", commit, "--not"] + tips + ["--"]
    guard try git.run(countUnpublished) != "0" else { return }
    // The commit may be on a branch that has moved since this clone last fetched it.
    if !tips.isEmpty { try fetch(tips, using: git) }
    let count = try git.run(countUnpublished)
    guard count != "0" else { return }
    let place = ShellWord.quoted(remote.withoutCredentials)
    throw WorkspaceError(
      .usage,
      """
      creating \(name) on \(place) would publish \(count) \(count == "1" ? "commit" : "commits") that you have not \
      pushed; switch to a pushed commit, or run 'git push \(place) \(ShellWord.quoted("HEAD:\(ref)"))' first
      """)
  }

  /// Another runner may create the branch at the same time.
  func create(at commit: ObjectID) throws(WorkspaceError) {
    try requirePublished(commit)
    let output = try push(["--force-with-lease=\(ref):"], ["\(commit):\(ref)"], using: repository.git)
    if output.status != 0, try currentTip(using: repository.git) == nil {
      throw WorkspaceError(.usage, "cannot create the target branch \(name): \(message(output))")
    }
  }

  /// Returns the tip, and the commit in its history that has each trailer.
  func read(_ trailers: [Trailer], using git: Git) throws -> (tip: ObjectID, landed: [Trailer: ObjectID]) {
    try history.withLock { history in
      guard let tip = try currentTip(using: git) else {
        throw WorkspaceError(
          .refused,
          "the target branch \(name) was deleted; recreate it with 'git branch', or choose another target with --into")
      }
      if tip != history.tip { try update(&history, to: tip, using: git) }
      return (tip, trailers.reduce(into: [:]) { $0[$1] = history.commits[$1.description] })
    }
  }

  /// The newest ancestor of `commit` that `land` has landed as a squashed commit, if there is one. Call it after ``read``.
  func landedSources(of commit: ObjectID, notIn tip: ObjectID, using git: Git) throws(WorkspaceError) -> [ObjectID] {
    let ancestors = try git.run(["rev-list", "--topo-order", "\(tip)..\(commit)", "--"]).split(separator: "\n").map(
      String.init)
    return history.withLock { history in
      Array(ancestors.filter { history.commits[Trailer(source: $0).description] != nil }.prefix(1))
    }
  }

  /// Nil if the branch does not exist. The commit is fetched if necessary.
  func currentTip(using git: Git) throws(WorkspaceError) -> ObjectID? {
    let lines = try retrying(["ls-remote", "--heads", "--", location, ref], using: git).split(separator: "\n")
    guard let tip = lines.first(where: { $0.hasSuffix("\t\(ref)") })?.prefix(while: \.isHexDigit) else { return nil }
    if remote != nil { try fetch([String(tip)], using: git) }
    return String(tip)
  }

  private func fetch(_ commits: [ObjectID], using git: Git) throws(WorkspaceError) {
    let options = ["-q", "--no-tags", "--no-write-fetch-head", "--no-recurse-submodules", "--refmap="]
    try retrying(["fetch"] + options + ["--", location] + commits, using: git)
  }

  private func update(_ history: inout History, to tip: ObjectID, using git: Git) throws(WorkspaceError) {
    if let old = history.tip, try git.output(["merge-base", "--is-ancestor", old, tip], allowing: 0...128).status != 0 {
      history = History()
    }
    let range = [tip] + (history.tip.map { ["^\($0)"] } ?? [])
    let log = try git.output(
      ["log", "-z", "--basic-regexp", "--grep=^Moai-", "--format=%H%x09\(Trailer.format)"] + range + ["--"])
    for fields in log.fields.map({ $0.split(separator: "\t").map(String.init) }) {
      for trailer in fields.dropFirst() { history.commits[trailer] = fields[0] }
    }
    history.tip = tip
  }

  /// Sets the fence to a commit that has never existed before.
  func writeFence(using git: Git) throws(WorkspaceError) -> ObjectID {
    let message = "Landing fence \(UUID().uuidString)"
    // A push looks for a common ancestor of the old and the new value. Without one, it would walk the whole history.
    let parent = history.withLock { $0.tip }.map { ["-p", $0] } ?? []
    let fence = try git.run(["commit-tree", "--no-gpg-sign", "-m", message] + parent + [try git.run(["mktree"])])
    try retrying(pushArguments(["--force"], ["\(fence):\(fenceRef)"]), using: git)
    return fence
  }

  /// Moves the branch and the fence to the candidate, if both still have their expected values.
  ///
  /// - Returns: git's message if the push failed or may have failed.
  func land(_ candidate: Candidate, fence: ObjectID, using git: Git) throws(WorkspaceError) -> String? {
    let conditions = ["--force-with-lease=\(ref):\(candidate.merge.tip)", "--force-with-lease=\(fenceRef):\(fence)"]
    // Git does not check the condition of a ref that it leaves unchanged, so the fence must move too.
    let updates = ["\(candidate.commit):\(ref)", "\(candidate.commit):\(fenceRef)"]
    let output = try push(["--atomic"] + conditions, updates, using: git)
    return output.status == 0 ? nil : message(output)
  }

  private func push(_ options: [String], _ updates: [String], using git: Git) throws(WorkspaceError) -> Git.Output {
    try git.output(pushArguments(options, updates), allowing: 0...255)
  }

  private func pushArguments(_ options: [String], _ updates: [String]) -> [String] {
    // The receiving side does not inherit `-c` settings.
    let settings = ProjectRepository.overrides + ["receive.denyCurrentBranch=refuse", "receive.autogc=false"]
    let receiver = "--receive-pack=git \(settings.map { "-c \($0) " }.joined())receive-pack"
    return ["push", "-q", "--no-verify", "--no-signed", "--no-follow-tags", "--recurse-submodules=no"]
      + (remote == nil ? [receiver] : []) + options + ["--", location] + updates
  }

  /// Repeats a command that can fail because of the network or a concurrent update.
  @discardableResult
  private func retrying(_ arguments: [String], using git: Git) throws(WorkspaceError) -> String {
    var output = try git.output(arguments, allowing: 0...255)
    for pause in [0.1, 0.5, 2] where output.status != 0 {
      Thread.sleep(forTimeInterval: pause)
      output = try git.output(arguments, allowing: 0...255)
    }
    guard output.status == 0 else {
      throw WorkspaceError(.system, "'git \(arguments[0])' failed for the target branch: \(message(output))")
    }
    return output.text
  }

  private func message(_ output: Git.Output) -> String {
    String(output.errors.withoutCredentials.split(separator: "\n").joined(separator: " ").prefix(600))
  }
}

extension String {
  /// The text without the user names and passwords of its URLs.
  package var withoutCredentials: String { replacing(/:\/\/[^\/@\s]+@/, with: "://") }
}
