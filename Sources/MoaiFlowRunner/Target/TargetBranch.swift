import Foundation
import MoaiFlow
import MoaiFlowWorkspace
import Synchronization

/// The branch on which work lands, and the refs that guard it.
///
/// The **fence** stops the pushes of stalled runners. It is the tip or a child of the tip, so it also remembers what had
/// landed if the branch is deleted. When the branch loses commits, a **retired** ref keeps them.
final class TargetBranch: Sendable {
  private static let fencePrefix = "refs/moai/fence/"
  /// A remote may accept only the fence prefix. No branch has this name, because none can start with a hyphen.
  static let retiredPrefix = "refs/moai/fence/-retired/"
  static let trialRef = fencePrefix + "-trial"
  private static let fenceSubject = "Landing fence"

  let name: String
  let location: TargetLocation
  private let history = Mutex(TargetHistory())
  private let lastTip = Mutex("")

  init(_ settings: RunnerSettings, in repository: ProjectRepository) {
    name = settings.branch
    location = TargetLocation(remote: settings.remote, repository: repository)
  }

  private var ref: String { "refs/heads/\(name)" }
  private var fenceRef: String { TargetBranch.fencePrefix + name }

  /// Moving a branch that is checked out would make its working tree appear to undo the change.
  func requireNotCheckedOut() throws {
    var folder = ""
    let git = location.repository.git
    for field in location.remote == nil ? try git.output(["worktree", "list", "--porcelain", "-z"]).fields : [] {
      if field.hasPrefix("worktree ") { folder = String(field.dropFirst("worktree ".count)) }
      guard field == "branch \(ref)" else { continue }
      let problem =
        "the target branch \(name) is checked out in \(folder), and moving it would make the files there look modified; "
        + "run 'git switch --detach' there, or choose another target with --into"
      throw TargetUnavailable(cause: WorkspaceError(.usage, problem), patience: RunnerLimits.localTargetWait)
    }
  }

  /// Nil if the branch does not exist.
  func currentTip(using git: Git) throws -> ObjectID? { try location.refs([ref], using: git)[ref] }

  /// The tip for which a fence was written. Any other commit is returned as it is.
  static func tip(ofFence fence: ObjectID, using git: Git) throws -> ObjectID {
    let words = try git.run(["log", "-1", "--format=%P %s", fence, "--"]).split(separator: " ")
    let isFence =
      words.count == 4 && words[1...2].joined(separator: " ") == fenceSubject
      && UUID(uuidString: String(words[3])) != nil
    return isFence ? String(words[0]) : fence
  }

  /// Reads the tip, and passes its history to `body`.
  func read<Value: Sendable>(using git: Git, _ body: (inout TargetHistory) throws -> Value) throws -> Value {
    try history.withLock { history in
      let refs = try location.refs([ref, TargetBranch.fencePrefix + "*"], using: git)
      try history.update(to: try tip(in: refs), formerTips: refs.values.sorted(), using: git)
      lastTip.withLock { [tip = history.tip] in $0 = tip }
      return try body(&history)
    }
  }

  func tip(using git: Git) throws -> ObjectID { try read(using: git) { $0.tip } }

  /// The tip at the last read or push. This does not wait for a read in progress.
  var knownTip: ObjectID { lastTip.withLock { $0 } }

  private func tip(in refs: [String: ObjectID]) throws(WorkspaceError) -> ObjectID {
    guard let tip = refs[ref] else {
      throw WorkspaceError(.refused, "the target branch \(name) was deleted; the next 'moai-flow run' creates it again")
    }
    return tip
  }

  /// The newest ancestor of `commit` that `land` has landed as a squashed commit, if there is one. Call it after a read.
  func landedSources(of commit: String, notIn tip: ObjectID, using git: Git) throws -> [ObjectID] {
    let ancestors = try git.lines(["rev-list", "--topo-order", commit, "^\(tip)", "--"])
    return try history.withLock { history in
      try ancestors.first { try history.find(Trailer(source: $0), using: git)?.isReverted == false }.map { [$0] } ?? []
    }
  }

  /// Another runner may create the branch at the same time.
  func create(at commit: ObjectID, using git: Git) throws {
    if let message = try location.push([ref: commit], ifUnchanged: [ref: ""], using: git),
      try currentTip(using: git) == nil
    {
      throw WorkspaceError(.usage, "cannot create the target branch \(name): \(message)")
    }
  }

  /// Finds out before any work whether a remote takes atomic pushes and the runner's refs.
  ///
  /// - Parameter commit: a commit that the remote already has.
  func requireAcceptedPushes(of commit: ObjectID, using git: Git) throws {
    guard location.remote != nil else { return }
    let ref = TargetBranch.trialRef
    let old = try location.refs([ref], using: git)[ref] ?? ""
    let new = try git.run([
      "commit-tree", "--no-gpg-sign", "-m", "\(TargetBranch.fenceSubject) \(UUID().uuidString)", "-p", commit,
      try git.run(["mktree"]),
    ])
    guard let message = try location.push([ref: new], ifUnchanged: [ref: old], using: git),
      try location.refs([ref], using: git)[ref] ?? "" == old
    else { return }
    throw WorkspaceError(
      .refused,
      "the remote does not accept pushes to refs/moai/; check your access, or omit --remote and push \(name) yourself (\(message))"
    )
  }

  /// Sets the fence to a commit that has never existed before.
  func writeFence(using git: Git) throws -> ObjectID {
    var rejection = ""
    for pause in [0, 0.1, 0.5, 2] {
      Thread.sleep(forTimeInterval: pause)
      let refs = try location.refs([ref, fenceRef], using: git)
      let tip = try tip(in: refs)
      if let old = refs[fenceRef], old != tip {
        try retire(try TargetBranch.tip(ofFence: old, using: git), unlessIn: tip, using: git)
      }
      let message = "\(TargetBranch.fenceSubject) \(UUID().uuidString)"
      let fence = try git.run(["commit-tree", "--no-gpg-sign", "-m", message, "-p", tip, try git.run(["mktree"])])
      guard let text = try location.push([fenceRef: fence], ifUnchanged: [fenceRef: refs[fenceRef] ?? ""], using: git)
      else {
        return fence
      }
      rejection = text
    }
    throw WorkspaceError(.system, "'git push' failed for the target branch: \(rejection)")
  }

  /// Keeps a former tip under a ref, so that its commits can be recognized and restored.
  func retire(_ old: ObjectID, unlessIn new: ObjectID, using git: Git) throws {
    let ref = TargetBranch.retiredPrefix + old
    guard try !git.isAncestor(old, of: new), let message = try location.push([ref: old], ifUnchanged: [:], using: git)
    else { return }
    throw WorkspaceError(.system, "cannot keep the former tip of \(name) as \(ref): \(message)")
  }

  /// Moves the branch and the fence to `new`, if both still have their expected values.
  ///
  /// - Returns: git's message if the push failed or may have failed.
  func move(from old: ObjectID, to new: ObjectID, fence: ObjectID, using git: Git) throws -> String? {
    if location.isPartialClone { try requireNotCheckedOut() }
    try location.uploadLargeFiles(of: new, using: git)
    // Git does not check the condition of a ref that it leaves unchanged, so the fence must move too.
    let rejection = try location.push([ref: new, fenceRef: new], ifUnchanged: [ref: old, fenceRef: fence], using: git)
    if rejection != nil { try requireNotCheckedOut() } else { lastTip.withLock { $0 = new } }
    return rejection
  }
}
