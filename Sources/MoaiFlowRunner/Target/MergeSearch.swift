import MoaiFlowWorkspace

/// Finds out which commits of a branch have reached another branch through a squash, a rebase or a cherry-pick.
struct MergeSearch {
  /// How many of the other branch's commits to the same files are examined, oldest first.
  private static let commitLimit = 2_000
  /// With more files, the paths might not fit into a command line, and all commits count.
  private static let pathLimit = 1_000

  /// The commits that `base` lacks, without merge commits, oldest first.
  let commits: [LoggedCommit]
  /// For each commit that was merged, the commit of `base` that has its changes.
  private(set) var holders: [ObjectID: ObjectID] = [:]
  private let git: Git

  init(for tip: ObjectID, in base: ObjectID, using git: Git) throws {
    self.git = git
    commits = try git.commits(["--reverse", "--topo-order", "--no-merges", "\(base)..\(tip)"])
    let fork = try git.output(["merge-base", base, tip], allowing: 0...1).text
    guard !commits.isEmpty, !fork.isEmpty, fork != base else { return }
    try matchMessages(in: "\(fork)..\(base)")
    if holders.count < commits.count { try matchContents(of: tip, in: base, since: fork) }
  }

  private mutating func matchMessages(in range: String) throws {
    // Work that was reverted and landed again has the same trailers twice. One quote accounts for only one of them.
    var waiting = Dictionary(grouping: commits) { $0.trailers.last ?? "" }
    for holder in try git.commits(["--reverse", "--grep=Moai-", range]) {
      for trailer in holder.quotedTrailers where waiting[trailer]?.isEmpty == false {
        if let commit = waiting[trailer]?.removeFirst() { holders[commit.id] = holder.id }
      }
    }
  }

  private mutating func matchContents(of tip: ObjectID, in base: ObjectID, since fork: ObjectID) throws {
    let ids = commits.map(\.id)
    let listing = ["diff-tree", "--stdin", "-r", "-z", "--name-only", "--no-commit-id"]
    let files = Set(try git.output(listing, input: ids.flatMap { "\($0)\n".utf8 }).fields)
    let paths = ["--"] + (files.count <= MergeSearch.pathLimit ? files.map { ":(literal)\($0)" } : [])
    let steps = Array(
      try git.lines(["rev-list", "--reverse", "--topo-order", "--full-history", "\(fork)..\(base)"] + paths)
        .prefix(MergeSearch.commitLimit))
    guard !steps.isEmpty else { return }
    let changes = try balances(of: zip(steps, [fork] + steps).map { "\($0) \($1)" }, in: paths)
    func lastMerged(_ ends: [ObjectID], diffs: [String]) throws -> (work: Int, base: Int)? {
      try LineBalance.lastMerged(of: try balances(of: diffs, in: paths), into: changes) { last, step in
        let since = try git.output(["merge-base", ends[last], steps[step]], allowing: 0...1).text
        return since.isEmpty ? .absent : try git.presence(of: ends[last], since: since, in: steps[step])
      }
    }
    // If a merge commit of the branch has resolved a conflict, only the sum of all its changes matches.
    let match =
      try lastMerged(ids, diffs: ids) ?? lastMerged([tip], diffs: ["\(tip) \(fork)"]).map { (ids.count - 1, $0.base) }
    guard let match else { return }
    for id in ids[...match.work] where holders[id] == nil { holders[id] = steps[match.base] }
  }

  /// - Parameter diffs: each is a commit, optionally followed by the commit to compare it with.
  private func balances(of diffs: [String], in paths: [String]) throws -> [LineBalance] {
    let options = ["--stdin", "--always", "--root", "-p", "-U0", "--full-index", "--no-renames", "--format=commit %H"]
    let output = try git.output(["diff-tree"] + options + paths, input: diffs.flatMap { "\($0)\n".utf8 })
    var balances: [LineBalance] = []
    var file = ""
    var blobs: [Substring] = []
    var isInHunk = false
    for bytes in output.bytes.split(separator: UInt8(ascii: "\n")) {
      func add(_ count: Int, _ text: some StringProtocol) {
        balances[balances.count - 1].add(count, of: String(text), to: file)
      }
      if isInHunk, bytes.first == UInt8(ascii: "+") || bytes.first == UInt8(ascii: "-") {
        // A person who resolves a conflict often drops or adds an empty line.
        if bytes.count > 1 {
          add(bytes.first == UInt8(ascii: "+") ? 1 : -1, String(decoding: bytes.dropFirst(), as: UTF8.self))
        }
        continue
      }
      let line = String(decoding: bytes, as: UTF8.self)
      let words = line.split(separator: " ")
      switch words.first {
      case "commit": balances.append(LineBalance())
      case "diff":
        file = line
        isInHunk = false
      case "@@": isInHunk = true
      case "new", "old", "deleted": add(words.first == "new" ? 1 : -1, "\nmode \(words.last ?? "")")
      case "index": blobs = words[1].split(separator: "..")
      case "Binary": for (count, blob) in zip([-1, 1], blobs) { add(count, "\nblob \(blob)") }
      default: break
      }
    }
    return balances
  }
}
