import MoaiFlowWorkspace

/// Knows which work the target's tip contains, even if the original commits were squashed or rebased.
///
/// A new tip costs only a scan of its new commits.
struct TargetHistory: Sendable {
  private(set) var tip = ""
  /// The newest commit with each trailer in the tip's history.
  private var commits: [String: ObjectID] = [:]
  /// The commits with each trailer on other targets, and on former tips of this target.
  private var elsewhere: [String: [LoggedCommit]] = [:]
  /// The commits that say that they revert a commit.
  private var reverts: [ObjectID: [LoggedCommit]] = [:]
  private var scanned: Set<ObjectID> = []
  /// The commits in the tip's history that have the changes of other commits.
  private var holders: [ObjectID: ObjectID] = [:]
  /// For each commit, the last commit from outside the runner that its work has survived.
  private var intactAt: [ObjectID: ObjectID] = [:]
  /// The former tips that were searched since the tip last moved.
  private var searched: Set<ObjectID> = []

  mutating func update(to new: ObjectID, formerTips: [ObjectID], using git: Git) throws {
    let filter = ["--reverse", "--grep=^Moai-", "--grep=\(LoggedCommit.revertPrefix)"]
    if new != tip {
      if !tip.isEmpty, try !git.isAncestor(tip, of: new) { self = TargetHistory() }
      for commit in try git.commits(filter + [new] + (tip.isEmpty ? [] : ["^\(tip)"])) {
        holders[commit.id] = commit.id
        for trailer in commit.trailers { commits[trailer] = commit.id }
        // The revert of a merge commit undoes all commits that the merge brought in.
        let merged =
          try commit.revertsMerge && !commits.isEmpty
          ? commit.reverted.flatMap { try git.lines(["rev-list", "--ignore-missing", "\($0)^2", "^\($0)^1", "--"]) }
          : []
        for id in commit.reverted + merged { reverts[id, default: []].append(commit) }
      }
      tip = new
      searched = []
    }
    let unseen = formerTips.filter { $0 != tip && !scanned.contains($0) }
    guard !unseen.isEmpty else { return }
    for commit in try git.commits(filter + unseen + ["^\(tip)"]) {
      for trailer in commit.trailers {
        elsewhere[trailer] = [commit] + elsewhere[trailer, default: []].filter { $0.id != commit.id }
      }
      for id in commit.reverted { reverts[id] = [commit] + reverts[id, default: []].filter { $0.id != commit.id } }
    }
    scanned.formUnion(unseen)
  }

  /// Whether the work has landed on any target.
  func knows(_ trailer: Trailer) -> Bool {
    commits[trailer.description] != nil || elsewhere[trailer.description] != nil
  }

  /// Nil if the work has never reached the tip's history.
  mutating func find(_ trailer: Trailer, using git: Git) throws -> LandedWork? {
    let originals = elsewhere[trailer.description] ?? []
    var found = commits[trailer.description].map { LandedWork(commit: $0, holder: $0) }
    for original in originals where found == nil {
      found = try holder(of: original.id, on: original.source, using: git).map {
        LandedWork(commit: original.id, holder: $0)
      }
    }
    guard var work = found else { return nil }
    // A revert that was rebased names the commit from before the rebase.
    for id in Set([work.commit, work.holder] + originals.map(\.id)) where try isReverted(id, using: git) {
      let presence = try work.presence(in: tip, using: git)
      if presence == .absent || presence == .unclear && [work.commit, work.holder].contains(id) {
        work.isReverted = true
      }
    }
    return work
  }

  /// Whether a commit from outside the runner has undone all of the work, whatever its message says.
  ///
  /// - Parameter successors: commits of tasks that may have removed the work on purpose.
  mutating func isUndone(_ work: LandedWork, unlessBy successors: [ObjectID], using git: Git) throws -> Bool {
    func lacksWork(_ commit: ObjectID) throws -> Bool {
      try git.presence(of: "\(work.commit)^", since: work.commit, in: commit) == .present
    }
    let foreign = try git.run([
      "rev-list", "-1", "--basic-regexp", "--invert-grep", "--grep=^Moai-Task", "\(work.holder)..\(tip)", "--",
    ])
    guard !foreign.isEmpty, intactAt[work.commit] != foreign else { return false }
    // The runner cannot follow work that the squash itself has rewritten or moved.
    guard try lacksWork(tip), try !lacksWork(work.holder) else {
      intactAt[work.commit] = foreign
      return false
    }
    return try !successors.contains { try git.isAncestor(work.commit, of: $0) && lacksWork($0) }
  }

  /// - Parameter formerTip: the last commit that may have been squashed together with `commit`.
  mutating func holder(of commit: ObjectID, on formerTip: ObjectID, using git: Git) throws -> ObjectID? {
    if holders[commit] == nil, searched.insert(formerTip).inserted {
      let search = try MergeSearch(for: try TargetBranch.tip(ofFence: formerTip, using: git), in: tip, using: git)
      holders.merge(search.holders) { old, _ in old }
    }
    if holders[commit] == nil, try git.presence(of: commit, since: "\(commit)^", in: tip) == .present {
      holders[commit] = tip
    }
    return holders[commit]
  }

  private mutating func isReverted(_ commit: ObjectID, using git: Git) throws -> Bool {
    for revert in reverts[commit] ?? [] where try !isReverted(revert.id, using: git) {
      if try holder(of: revert.id, on: revert.source, using: git) != nil { return true }
    }
    return false
  }
}

/// Work that has reached the target's history.
struct LandedWork: Sendable {
  /// The commit that has exactly this work.
  let commit: ObjectID
  /// The commit in the target's history. After a squash, it has other work too.
  let holder: ObjectID
  var isReverted = false

  func presence(in tip: ObjectID, using git: Git) throws(WorkspaceError) -> Presence {
    try git.presence(of: commit, since: "\(commit)^", in: tip)
  }
}
