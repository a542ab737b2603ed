import MoaiFlow
import MoaiFlowWorkspace

/// Works out the commit on which a run starts: today's base, and the work on the target that has not been merged.
struct TargetRefresh: Sendable {
  struct Proposal: Sendable {
    let old: ObjectID
    let new: ObjectID
    var note: String?
  }

  let project: RunnerProject
  let base: BaseBranch
  /// Has the base of the target's previous run.
  let run: RunRecord
  let builder: CandidateBuilder
  let git: Git

  private var name: String { project.target.name }

  /// Creates commits, but moves no ref.
  func propose() throws -> Proposal {
    let tip = try project.target.tip(using: git)
    guard base.isPublished, try !git.isAncestor(base.commit, of: tip) else {
      return Proposal(old: tip, new: tip, note: try noteAboutDroppedWork(at: tip))
    }
    let restart = Proposal(
      old: tip, new: base.commit, note: "\(name) has no unmerged work, so it starts again from \(base.label).")
    if run.ownsTarget, try git.isAncestor(tip, of: base.commit) { return restart }
    let landed = [tip] + (try project.target.landedSources(of: base.commit, notIn: tip, using: git))
    let lacking = try git.lines(["rev-list", "--no-merges", base.commit, "--not"] + landed + ["--"]).count
    guard lacking > 0 else { return Proposal(old: tip, new: tip) }
    let unchanged = Proposal(
      old: tip, new: tip,
      note:
        "Note: \(name) lacks \(counted(lacking, "commit")) of \(base.label). To give the agents that work, merge \(base.label) into \(name)."
    )
    guard run.ownsTarget else { return unchanged }

    let search = try MergeSearch(for: tip, in: base.commit, using: git)
    let isSameBase = base.name != nil && base.name == run.baseBranch
    guard isSameBase || !search.holders.isEmpty else { return unchanged }
    // The user may have amended or rebased the commits on which the target started.
    var replaced: Set<ObjectID> = []
    if isSameBase, let former = run.baseCommit {
      replaced = Set(try git.lines(["rev-list", "--ignore-missing", former, "^\(base.commit)", "--"]))
    }
    let unmerged = search.commits.filter {
      search.holders[$0.id] == nil && !(replaced.contains($0.id) && $0.trailers.isEmpty)
    }
    if unmerged.isEmpty { return restart }
    // A merge keeps the IDs of the commits, which may be in an open pull request.
    let new = unmerged.count == search.commits.count ? try merge(into: tip) : try rebase(unmerged.map(\.id))
    let note =
      "\(name) starts from the latest \(base.label), and carries over \(counted(unmerged.count, "unmerged commit"))."
    return Proposal(old: tip, new: new, note: note)
  }

  /// Deleting the branch discards its work. That may be an accident, if more landed after a pull request was opened.
  private func noteAboutDroppedWork(at tip: ObjectID) throws -> String? {
    guard let former = try project.target.lastFencedTip(using: git), former != tip else { return nil }
    let search = try MergeSearch(for: former, in: tip, using: git)
    let dropped = search.commits.filter { search.holders[$0.id] == nil && !$0.trailers.isEmpty }
    guard !dropped.isEmpty else { return nil }
    return
      "Note: \(name) was deleted or reset with \(counted(dropped.count, "unmerged commit")) (\(dropped.map(\.id.abbreviated).summarized)). "
      + "To restore one, run 'moai-flow land COMMIT'."
  }

  private func merge(into tip: ObjectID) throws -> ObjectID {
    let bases = [tip] + (try project.target.landedSources(of: base.commit, notIn: tip, using: git))
    let tree = try cleanTree(of: try builder.merge(base.commit, onto: tip, since: bases))
    return try commit(tree, parents: [tip, base.commit], message: "Merge \(base.label) into \(name)\n", using: git)
  }

  private func rebase(_ commits: [ObjectID]) throws -> ObjectID {
    try commits.reduce(base.commit) { tip, original in
      if try git.presence(of: original, since: "\(original)^", in: tip) == .present { return tip }
      let tree = try cleanTree(of: try builder.merge(original, onto: tip, since: ["\(original)^"]))
      let fields = try git.run(["log", "-1", "--format=%an%x00%ae%x00%aI%x00%B", original, "--"])
        .split(separator: "\0", omittingEmptySubsequences: false).map(String.init)
      var asAuthor = git
      for (variable, value) in zip(["NAME", "EMAIL", "DATE"], fields) {
        asAuthor.environment["GIT_AUTHOR_\(variable)"] = value
      }
      return try commit(tree, parents: [tip], message: fields.last ?? "", using: asAuthor)
    }
  }

  private func cleanTree(of merge: Merge) throws(WorkspaceError) -> ObjectID {
    guard !merge.conflicts.isEmpty else { return merge.tree }
    throw WorkspaceError(
      .refused,
      """
      the unmerged work on \(name) conflicts with \(base.label) in \(merge.conflicts.summarized); merge either branch \
      into the other, or delete \(name) if you no longer need its work
      """)
  }

  private func commit(_ tree: ObjectID, parents: [ObjectID], message: String, using git: Git) throws -> ObjectID {
    let isSigned = try git.output(["config", "--bool", "commit.gpgSign"], allowing: 0...1).text == "true"
    let options = (isSigned ? ["-S"] : []) + parents.flatMap { ["-p", $0] }
    return try git.run(["commit-tree"] + options + [tree], input: Array(message.utf8))
  }
}
