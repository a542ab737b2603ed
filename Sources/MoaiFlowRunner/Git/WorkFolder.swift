import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// The checkout in which an agent works.
///
/// While the folder may contain unsaved work, the slot has a ``WorkRecord``. A reset is refused until the record is closed.
struct WorkFolder: Sendable {
  /// An agent creates `FILE.moai-keep` instead of running `git add FILE`, which Codex's sandbox and `--permissions edit` deny.
  static let keepSuffix = ".moai-keep"

  let checkout: Checkout
  let slot: Slot
  let project: RunnerProject

  init(in slot: Slot, of project: RunnerProject) {
    (checkout, self.slot, self.project) = (Checkout(named: "work", in: slot, of: project), slot, project)
  }

  private var recordFile: String { slot.path("attempt") }
  var record: WorkRecord? { SmallFile.read(recordFile, limit: ChildProcess.outputLimit).flatMap(WorkRecord.init) }

  /// Prepares the folder for a new attempt that starts at `record.base`.
  func open(_ record: WorkRecord, with commands: CommandRunner) throws {
    precondition(self.record == nil, "the folder has unsaved work")
    SlotRefs(slot: slot, project: project).keep(record.base, as: .base)
    try checkout.reset(to: record.base, head: record.base, deleting: .unignored)
    if let failure = try checkout.setUp(record.base, with: commands) {
      throw AttemptAborted(outcome: .halted(failure.text(about: "the agent")))
    }
    try checkout.requireWorkingFilters()
    var record = record
    (record.copiedPaths, record.secrets) = (Set(project.copied.paths), project.copied.secrets)
    if project.settings.setup != nil { record.setupOutput = Set(try checkout.untrackedFiles()) }
    record.ignored = Set(try checkout.untrackedFiles(["--ignored", "--directory"]))
    try PrivateFiles.write([], to: slot.path("started"))
    record.startTime = PrivateFiles.status(of: slot.path("started"))?.changeTime ?? 0
    try PrivateFiles.write(record.bytes, to: recordFile)
  }

  /// Replaces the saved work with its merge. The agent sees its changes as staged, and conflicts as unmerged.
  func update(to merge: Merge) throws {
    guard var record else { throw WorkspaceError(.system, "\(recordFile) was deleted") }
    // The agent's index refers to the merged files, which no commit has yet.
    let merged = try checkout.git.run([
      "commit-tree", "--no-gpg-sign", "-m", "Merge", "-p", merge.tip, "\(merge.tree)^{tree}",
    ])
    SlotRefs(slot: slot, project: project).keep(merged, as: .base)
    try checkout.reset(to: merge.tree, head: merge.tip, deleting: .nothing)
    record.base = merge.tip
    try PrivateFiles.write(record.bytes, to: recordFile)
    guard !merge.conflictEntries.isEmpty else { return }
    try ConflictMarkers.write(merge, in: checkout, slot: slot)
    let removals = Set(merge.conflictEntries.map(\.afterTab)).map {
      "0 \(String(repeating: "0", count: merge.tip.count))\t\($0)"
    }
    try checkout.innerGit.run(
      ["update-index", "-z", "--index-info"], input: (removals + merge.conflictEntries).nulSeparated)
  }

  /// Stores the folder under the record's ref.
  ///
  /// - Parameter merge: the merge whose conflicts the agent was asked to resolve.
  /// - Throws: ``AttemptAborted`` if git cannot store the work. The folder has then been moved to a safe place.
  func save(note: String, resolving merge: Merge? = nil) throws -> Work? {
    guard PrivateFiles.status(of: recordFile) != nil else { return nil }
    let record = record
    do {
      guard var record else { throw WorkspaceError(.system, "\(recordFile) is damaged") }
      record.base = actualBase(insteadOf: record.base)
      try project.submodules.requireUnchanged(in: checkout, since: record)
      for path in merge?.conflicts ?? [] { stageIfKept(path) }
      let snapshot = WorkSnapshot(folder: self, record: record)
      let tree = try snapshot.writeTree()
      let commit = try snapshot.store(tree, note: note)
      SlotRefs(slot: slot, project: project).keep(commit, as: .work)
      var work = Work(commit: commit, unresolved: try merge.map { try unresolvedFiles(of: $0, in: tree) } ?? [])
      work.hasChanges = try checkout.git.tree(of: record.base) != tree
      work.tree = tree
      if project.template.hooksFolder != nil,
        let subject = try? checkout.innerGit.run(["log", "-1", "--format=%s", "\(record.base)..HEAD"]), !subject.isEmpty
      {
        work.subject = project.redactor.redact(subject).oneLine(bytes: 200)
      }
      return work
    } catch {
      let kept = try project.slots.keep(checkout.folder, as: record?.attempt ?? "slot-\(slot.number)")
      close()
      throw AttemptAborted(
        outcome: .failed("cannot store the work in git (\(error)); it is in \(kept)", mayRetry: false))
    }
  }

  /// An agent may have checked out an older commit. On top of `base`, its folder would revert the commits in between.
  private func actualBase(insteadOf base: ObjectID) -> ObjectID {
    guard let fork = try? checkout.innerGit.run(["merge-base", "HEAD", base]), fork != base, fork.isObjectID,
      (try? checkout.git.isAncestor(fork, of: base)) == true
    else { return base }
    return fork
  }

  /// Declares that the folder has no unsaved work.
  func close() { unlink(recordFile) }

  private func stageIfKept(_ path: String) {
    let request = PathName.of(path + WorkFolder.keepSuffix, in: checkout.folder)
    guard PrivateFiles.isInside(request, of: checkout.folder), unlink(request) == 0 else { return }
    _ = try? checkout.innerGit.run(["update-index", "--add", "--remove", "--", path])
  }

  /// Conflicts without markers, such as in binary files, count as resolved once the agent changes or stages the file.
  private func unresolvedFiles(of merge: Merge, in tree: ObjectID) throws(WorkspaceError) -> [String] {
    guard !merge.conflicts.isEmpty else { return [] }
    let changed = Set(try checkout.git.output(["diff-tree", "-r", "-z", "--name-only", merge.tree, tree]).fields)
    let entries = (try? checkout.innerGit.output(["ls-files", "-z", "--unmerged"]).fields) ?? merge.conflictEntries
    let unmerged = Set(entries.map(\.afterTab))
    return merge.conflicts.filter { path in
      // After a merge driver has failed on a binary file, staging that file would silently drop the agent's edit.
      ConflictMarkers.areIn(PathName.of(path, in: checkout.folder))
        || !changed.contains(path)
          && (unmerged.contains(path) || merge.driverFiles.contains(path) && merge.hasBothSides(of: path))
    }
  }
}

extension Merge {
  /// False if one side has deleted the file. No merge driver runs then.
  fileprivate func hasBothSides(of path: String) -> Bool {
    ["2", "3"].allSatisfy { stage in conflictEntries.contains { $0.hasSuffix(" \(stage)\t\(path)") } }
  }
}
