import MoaiFlowWorkspace

/// Finds out which commits of a branch have reached another branch through a squash, a rebase or a cherry-pick.
struct MergeSearch {
  /// How many of the other branch's commits to the same files are examined, oldest first.
  private static let commitLimit = 2_000
  /// With more files, the paths might not fit into a command line, and all commits count.
  private static let pathLimit = 1_000

  /// The commits that `base` lacks, without merge commits, oldest first.
  let commits: [LoggedCommit]
  /// For each commit that was merged, the commit of `base` that has all or most of its changes.
  private(set) var holders: [ObjectID: ObjectID] = [:]
  /// The commits that did not match exactly.
  private(set) var edited: [ObjectID: LineBalance.Likeness] = [:]
  /// For each file that the base has renamed, the header of its diff under the old name.
  private var renamed: [String: String] = [:]
  private var git: Git

  init(for tip: ObjectID, in base: ObjectID, using git: Git) throws {
    self.git = git
    self.git.settings.append("core.quotePath=false")
    commits = try git.commits(["--reverse", "--topo-order", "--no-merges", "\(base)..\(tip)"])
    let fork = try git.output(["merge-base", base, tip], allowing: 0...1).text
    guard !commits.isEmpty, !fork.isEmpty, fork != base else { return }
    try match(tip, in: base, since: fork)
  }

  private mutating func match(_ tip: ObjectID, in base: ObjectID, since fork: ObjectID) throws {
    let ids = commits.map(\.id)
    let listing = ["diff-tree", "--stdin", "-r", "-z", "--name-only", "--no-commit-id"]
    var files = Set(try git.output(listing, input: ids.flatMap { "\($0)\n".utf8 }).fields)
    let moves = try git.output(["diff-tree", "-r", "-z", "-M", "--name-status", "--diff-filter=R", tip, base]).fields
    for index in stride(from: 1, to: moves.count - 1, by: 3) where files.contains(moves[index]) {
      let headers = moves[index...index + 1].map { "diff --git a/\($0) b/\($0)" }
      if files.insert(moves[index + 1]).inserted { renamed[headers[1]] = headers[0] }
    }
    let paths = ["--"] + (files.count <= MergeSearch.pathLimit ? files.map { ":(literal)\($0)" } : [])
    let steps = Array(
      try git.lines(["rev-list", "--reverse", "--topo-order", "--full-history", "\(fork)..\(base)"] + paths)
        .prefix(MergeSearch.commitLimit))
    guard !steps.isEmpty else { return }
    let changes = try balances(of: zip(steps, [fork] + steps).map { "\($0) \($1)" }, in: paths)
    let work = try balances(of: ids, in: paths)
    func lastMerged(_ ends: [ObjectID], _ work: [LineBalance]) throws -> (work: Int, base: Int)? {
      try LineBalance.lastMerged(of: work, into: changes) { last, step in
        let since = try git.output(["merge-base", ends[last], steps[step]], allowing: 0...1).text
        return since.isEmpty ? .absent : try git.presence(of: ends[last], since: since, in: steps[step])
      }
    }
    // If a merge commit of the branch has resolved a conflict, only the sum of all its changes matches.
    let exact =
      try lastMerged(ids, work)
      ?? lastMerged([tip], balances(of: ["\(tip) \(fork)"], in: paths)).map { (ids.count - 1, $0.base) }
    let count = exact.map { $0.work + 1 } ?? 0
    for id in ids.prefix(count) { holders[id] = steps[exact?.base ?? 0] }
    guard count < ids.count else { return }

    let quotes = try git.commits(["--no-walk=unsorted"] + steps).map(\.quotes)
    let names = distinctNames
    let matches = LineBalance.editedMerges(of: Array(work[count...]), into: changes, besides: Array(work[..<count])) {
      position, step in
      names[count + position].contains(where: quotes[step].contains)
    }
    for (position, match) in matches {
      edited[ids[count + position]] = match.likeness
      if match.likeness != .part { holders[ids[count + position]] = steps[match.base] }
    }
  }

  /// The title and trailers of each landed commit, unless an earlier commit has the same.
  private var distinctNames: [[String]] {
    var seen: Set<String> = []
    return commits.map { $0.trailers.isEmpty ? [] : ($0.trailers + [$0.subject]).filter { seen.insert($0).inserted } }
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
        file = renamed[line] ?? line
        isInHunk = false
      case "@@": isInHunk = true
      case "new", "old", "deleted": add(words.first == "new" ? 1 : -1, LineBalance.modePrefix + (words.last ?? ""))
      case "index": blobs = words[1].split(separator: "..")
      case "Binary": for (count, blob) in zip([-1, 1], blobs) { add(count, "\nblob \(blob)") }
      default: break
      }
    }
    return balances
  }
}
