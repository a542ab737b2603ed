import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// Turns an agent's folder into a commit, whether or not the agent used git.
struct WorkSnapshot {
  /// The most branches and stashes of the agent that are kept.
  private static let historyLimit = 32
  /// How deeply nested repositories may be.
  private static let nestingLimit = 8

  let folder: WorkFolder
  let record: WorkRecord

  private var checkout: Checkout { folder.checkout }

  /// Stores all tracked files, all untracked files that are not ignored, and ignored files that the agent staged.
  func writeTree() throws(WorkspaceError) -> ObjectID {
    try checkout.repair()
    let renames = folder.project.template.ignoresCase ? try CaseRenames(in: checkout) : nil
    try renames?.stage()
    let git = checkout.git
    let listing = ["ls-files", "-z", "--cached", "--ignored", "--exclude-standard"]
    // Paths stay bytes, because file names need not be UTF-8.
    let trackedButIgnored = Set(try git.output(listing).bytes.split(separator: 0))
    let staged =
      (try? checkout.innerGit.output(listing)).map {
        Set($0.bytes.split(separator: 0).map { renames?.pathOnDisk(of: $0) ?? $0 })
      } ?? trackedButIgnored
    // The agent ignored these files and removed them from its index.
    let untracked = trackedButIgnored.subtracting(staged)
    var (removed, added, size) = ([UInt8](untracked.map { $0 + [0] }.joined()), [UInt8](), 0)
    for bytes in staged.subtracting(trackedButIgnored).union(try changedPaths()).subtracting(untracked) {
      let path = String(decoding: bytes, as: UTF8.self)
      let file = PathName.of(path, in: checkout.folder)
      let status = PrivateFiles.status(of: file)
      guard !record.excludes(path, status: status), try !isCopyOfSecret(file, status: status) else { continue }
      if status?.isFolder == true, folder.project.submodules.contains(path) { continue }
      let isGone = status?.isFolder != false || !PrivateFiles.isInside(file, of: checkout.folder)
      if isGone, path.utf8.elementsEqual(bytes) { removed += bytes + [0] } else { added += bytes + [0] }
      size += Int(status?.st_size ?? 0)
    }
    guard size <= RunnerLimits.savedBytes else {
      throw WorkspaceError(
        .refused,
        "the agent's new and changed files exceed \(RunnerLimits.savedBytes >> 20) MB; add large files to .gitignore")
    }
    if !removed.isEmpty { try git.run(["update-index", "-z", "--force-remove", "--stdin"], input: removed) }
    if !added.isEmpty {
      try checkout.requireSuccess(
        try git.output(["update-index", "-z", "--add", "--remove", "--replace", "--stdin"], input: added))
    }
    return try git.run(["write-tree"])
  }

  private func isCopyOfSecret(_ file: String, status: stat?) throws(WorkspaceError) -> Bool {
    guard let size = status?.st_size, record.secrets.values.contains(Int(size)),
      let contents = SmallFile.read(file, limit: Int(size))
    else { return false }
    return record.secrets[try checkout.git.run(["hash-object", "--stdin"], input: contents)] != nil
  }

  /// Git lists a nested repository as one folder. Moving its `.git` away makes its files ordinary ones.
  private func changedPaths() throws(WorkspaceError) -> [ArraySlice<UInt8>] {
    let caches = (folder.project.settings.cached + ["*" + WorkFolder.keepSuffix]).map { "--exclude=\($0)" }
    for _ in 0..<WorkSnapshot.nestingLimit {
      let output = try checkout.git.output(["ls-files", "-z", "--modified", "--others", "--exclude-standard"] + caches)
      let nested = output.fields.filter { $0.hasSuffix("/") && !record.setupOutput.contains($0) }
      if nested.isEmpty { return output.bytes.split(separator: 0) }
      for path in nested {
        _ = try folder.project.slots.keep(PathName.of(path + ".git", in: checkout.folder), as: "\(record.attempt).git")
      }
    }
    throw WorkspaceError(
      .refused, "the agent's clone contains too many nested repositories; add their folders to .gitignore")
  }

  /// Points the attempt's ref at the tree, and reads it back. Nothing is stored if there is no work.
  ///
  /// The saved commit has the base as its first parent. Its other parents keep earlier rounds and the agent's own commits.
  ///
  /// - Returns: a commit of the tree whose only parent is the base.
  func store(_ tree: ObjectID, note: String) throws(WorkspaceError) -> ObjectID {
    let (git, ref) = (checkout.git, SavedAttempt.refPrefix + record.attempt)
    func commit(alsoAfter parents: [ObjectID]) throws(WorkspaceError) -> ObjectID {
      let options = ([record.base] + parents).flatMap { ["-p", $0] }
      return try git.run(
        ["commit-tree", "--no-gpg-sign"] + options + [tree], input: Array("\(record.title)\n\n\(note)\n".utf8))
    }
    let work = try commit(alsoAfter: [])
    var parents = try importAgentHistory()
    let previous = try git.run(["for-each-ref", "--format=%(objectname) %(tree) %(parent)", ref]).split(separator: " ")
      .map(String.init)
    if previous.dropFirst().starts(with: [tree, record.base]) {
      parents += previous.dropFirst(3)
    } else if let earlier = previous.first {
      parents.append(earlier)
    } else if parents.isEmpty, try git.run(["rev-parse", "\(record.base)^{tree}"]) == tree {
      return work
    }
    try git.run(["update-ref", ref, parents.isEmpty ? work : try commit(alsoAfter: Set(parents).sorted())])
    try git.run(["rev-list", "--quiet", "--objects", ref, "--not", record.base])
    return work
  }

  /// Copies the agent's branches and stashes into the project, unless they contain a copied secret. Returns their tips.
  private func importAgentHistory() throws(WorkspaceError) -> [ObjectID] {
    let range = ["HEAD", "--branches", "--glob=refs/stas[h]", "--reflog", "--not", record.base]
    // The agent may have deleted or replaced its repository.
    guard let graph = try? checkout.innerGit.run(["rev-list", "--parents"] + range), !graph.isEmpty else { return [] }
    let lines = graph.split(separator: "\n").map { $0.split(separator: " ").map(String.init) }
    let ancestors = Set(lines.flatMap { $0.dropFirst() })
    let tips = Array(lines.map { $0[0] }.filter { !ancestors.contains($0) }.prefix(WorkSnapshot.historyLimit))
    if !record.copiedPaths.isEmpty {
      let objects = try checkout.innerGit.run(["rev-list", "--objects"] + tips + ["--not", record.base])
      for line in objects.split(separator: "\n") {
        let fields = line.split(separator: " ", maxSplits: 1).map(String.init)
        if record.secrets[fields[0]] != nil || fields.count > 1 && record.copiedPaths.contains(fields[1]) { return [] }
      }
    }
    try checkout.importCommits(tips)
    return tips
  }
}
