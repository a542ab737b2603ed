import MoaiFlow
import MoaiFlowWorkspace

/// Works out the commit on which a run starts: today's base, and the work on the target that has not been merged.
struct TargetRefresh: Sendable {
  struct Proposal: Sendable {
    let old: ObjectID
    let new: ObjectID
    var note: String?
    /// Whether the new tip has only the base and work for it.
    var followsBase = true
    var warning: String?
    /// The files of ``Merge/keptBoth`` in the merges that lead to the new tip.
    var keptBoth: Set<String> = []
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
    guard base.isPublished else { return Proposal(old: tip, new: tip, followsBase: false) }
    // The user may have amended or reset the commits on which the target started, or switched to another branch.
    var replaced: Set<ObjectID> = []
    if run.ownsTarget, let former = run.baseCommit, try git.isAncestor(former, of: tip) {
      replaced = Set(try git.lines(["rev-list", former, "^\(base.commit)", "--"]))
    }
    if replaced.isEmpty, try git.isAncestor(base.commit, of: tip) { return Proposal(old: tip, new: tip) }
    if run.ownsTarget, try git.isAncestor(tip, of: base.commit) || isMergedIntoFormerBase(tip) {
      return restart(from: tip)
    }
    let landed = [tip] + (try project.target.landedSources(of: base.commit, notIn: tip, using: git))
    let lacking = try git.lines(["rev-list", "--no-merges", base.commit, "--not"] + landed + ["--"]).count
    var unchanged = Proposal(old: tip, new: tip, followsBase: false)
    guard lacking > 0 || !replaced.isEmpty else { return unchanged }
    unchanged.warning =
      replaced.isEmpty
      ? "\(name) lacks \(counted(lacking, "commit")) of \(base.label). To give the agents that work, merge \(base.label) into \(name)"
      : "\(name) still builds on \(run.baseBranch ?? "an earlier base"). To start from \(base.label), choose another target with --into"
    guard run.ownsTarget else { return unchanged }
    let search = try MergeSearch(for: tip, in: base.commit, using: git)
    guard isSameBase || !search.holders.isEmpty else { return unchanged }
    return try carryOver(from: tip, search, without: isSameBase ? replaced : [])
  }

  /// Whether a merge commit has the subject that ``merge(into:)`` writes. In git's own, the branch is quoted.
  static func isOwnMerge(_ commit: LoggedCommit, of project: RunnerProject) -> Bool {
    let words = commit.subject.split(separator: " ").map(String.init)
    return words.count == 4 && words == ["Merge", words[1], "into", project.target.name]
  }

  /// Release 0.3.0 recorded no base.
  private var isSameBase: Bool { base.name != nil && base.name == run.baseBranch ?? base.name }

  private func isMergedIntoFormerBase(_ tip: ObjectID) throws -> Bool {
    guard base.name != nil, project.settings.remote == nil, let former = run.baseBranch else { return false }
    return try git.isAncestor(tip, of: "refs/heads/\(former)")
  }

  private func restart(from tip: ObjectID) -> Proposal {
    Proposal(old: tip, new: base.commit, note: "\(name) has no unmerged work, so it starts again from \(base.label).")
  }

  private func carryOver(from tip: ObjectID, _ search: MergeSearch, without replaced: Set<ObjectID>) throws -> Proposal
  {
    let work = search.commits.filter { !replaced.contains($0.id) || !$0.trailers.isEmpty }
    func titles(_ commits: [LoggedCommit]) -> String {
      commits.map { "\($0.id.abbreviated) \"\($0.subject.prefix(60))\"" }.summarized
    }
    let unclear = work.filter { search.edited[$0.id] ?? .merged != .merged }
    guard unclear.isEmpty else {
      throw WorkspaceError(
        .refused,
        """
        \(base.label) has only a part of \(titles(unclear)); to keep the rest, merge \(name) into \(base.label), or to \
        discard all unmerged work, delete \(name)
        """)
    }
    let unmerged = work.filter { search.holders[$0.id] == nil }
    var proposal = restart(from: tip)
    if !unmerged.isEmpty {
      // A merge keeps the IDs of the commits, which may be in an open pull request.
      let isWhole = unmerged.count == search.commits.count
      if isWhole, try git.isAncestor(base.commit, of: tip) { return Proposal(old: tip, new: tip) }
      proposal = isWhole ? try merge(into: tip) : try rebase(unmerged.map(\.id), from: tip)
      proposal.note =
        "\(name) starts from the latest \(base.label), and carries over \(counted(unmerged.count, "unmerged commit"))."
    }
    if case let edited = work.filter({ search.edited[$0.id] != nil }), !edited.isEmpty {
      proposal.warning =
        "\(base.label) has its own version of \(titles(edited)), so that work was not carried over. \(name) was at \(tip.abbreviated)"
    }
    return proposal
  }

  private func merge(into tip: ObjectID) throws -> Proposal {
    let bases = [tip] + (try project.target.landedSources(of: base.commit, notIn: tip, using: git))
    let merge = try builder.merge(base.commit, onto: tip, since: bases)
    let message = "Merge \(base.label) into \(name)\n"
    let new = try commit(try cleanTree(of: merge), parents: [tip, base.commit], message: message, using: git)
    return Proposal(old: tip, new: new, keptBoth: Set(merge.keptBoth))
  }

  private func rebase(_ commits: [ObjectID], from old: ObjectID) throws -> Proposal {
    var keptBoth: Set<String> = []
    let new = try commits.reduce(base.commit) { tip, original in
      if try git.presence(of: original, since: "\(original)^", in: tip) == .present { return tip }
      let merge = try builder.merge(original, onto: tip, since: ["\(original)^"])
      let tree = try cleanTree(of: merge)
      keptBoth.formUnion(merge.keptBoth)
      let fields = try git.run(["log", "-1", "--format=%an%x00%ae%x00%aI%x00%B", original, "--"])
        .split(separator: "\0", omittingEmptySubsequences: false).map(String.init)
      var asAuthor = git
      for (variable, value) in zip(["NAME", "EMAIL", "DATE"], fields) {
        asAuthor.environment["GIT_AUTHOR_\(variable)"] = value
      }
      return try commit(tree, parents: [tip], message: fields.last ?? "", using: asAuthor)
    }
    return Proposal(old: old, new: new, keptBoth: keptBoth)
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
