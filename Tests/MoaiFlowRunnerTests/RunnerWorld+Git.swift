import MoaiFlowRunner
import MoaiFlowTesting

extension RunnerWorld {
  func edits(of commit: ObjectID) -> [Edit] { commits[commit]?.edits ?? [] }

  /// The edit in a snapshot of an agent's folder.
  func ownEdit(of work: ObjectID) -> Edit? {
    edits(of: work).dropFirst(edits(of: commits[work]?.parent ?? "").count).first
  }

  mutating func commit(_ new: [Edit], on parent: ObjectID, task: Int? = nil) -> ObjectID {
    let id = "c\(newID())"
    commits[id] = Commit(parent: parent, edits: edits(of: parent) + new, task: task)
    return id
  }

  /// The commits that `main` lacks, oldest first.
  private var unmerged: [ObjectID] { sequence(first: tip) { commits[$0]?.parent }.prefix { $0 != main }.reversed() }

  func readTarget(for task: Int) -> TargetReading {
    func find(_ task: Int) -> ObjectID? {
      unmerged.first { commits[$0]?.task == task } ?? (bug == .noSquashLookup ? nil : squashed[task])
    }
    var reading = TargetReading(tip: tip)
    if bug != .noTrailerLookup { reading.landed = find(task) }
    if task == RunnerWorld.dependentTask, tasks[0] == .landed, find(0) == nil, bug != .noDependencyLookup {
      reading.missingDependency = "task 0"
    }
    return reading
  }

  mutating func build(_ work: ObjectID, onto tip: ObjectID, for task: Int) -> BuildResult {
    guard let edit = ownEdit(of: work), !edits(of: tip).contains(edit) else { return .empty }
    if edits(of: tip).contains(where: { $0.file == edit.file && !edits(of: work).contains($0) }) {
      return .conflict(Merge(tip: tip, tree: "", conflicts: [edit.file]))
    }
    var candidate = Candidate(commit: commit([edit], on: tip, task: task), merge: Merge(tip: tip, tree: ""))
    candidate.changes = [FileChange(path: edit.file, old: nil, new: "\(edit.id)")]
    if edit.isProtected { candidate.protectedChanges = candidate.changes }
    return .candidate(candidate)
  }

  /// The user squashes the beginning of the target into `main`, and may delete the branch. A new run then restarts the
  /// target, and has only the changed lines to tell what was merged.
  mutating func squashMerge() throws(Violation) {
    let branch = unmerged
    let chosen = branch.prefix(random.below(branch.count + 1)).compactMap(ownEdit)
    main = commit(chosen, on: main)
    let match = LineBalance.lastMerged(of: branch.map(balance), into: [balance(of: main)]) { _, _ in .unclear }
    let isDeleted = chance(25)
    tip = main
    for (position, old) in branch.enumerated() {
      guard let edit = ownEdit(of: old) else { continue }
      if position <= match?.work ?? -1 {
        squashed[edit.task] = main
      } else if isDeleted {
        discarded.insert(edit.task)
      } else {
        tip = commit([edit], on: tip, task: edit.task)
      }
    }
    if !isDeleted { fence = tip }
    try verify()
  }

  private func balance(of commit: ObjectID) -> LineBalance {
    var balance = LineBalance()
    for (count, side) in [(-1, commits[commit]?.parent ?? ""), (1, commit)] {
      for (file, edit) in Dictionary(edits(of: side).map { ($0.file, $0) }, uniquingKeysWith: { $1 }) {
        balance.add(count, of: "\(edit.id)", to: file)
      }
    }
    return balance
  }
}
