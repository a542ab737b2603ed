import MoaiFlowWorkspace

extension Git {
  func lines(_ arguments: [String]) throws(WorkspaceError) -> [String] {
    try run(arguments).split(separator: "\n").map(String.init)
  }

  /// False if a commit is unknown.
  func isAncestor(_ commit: ObjectID, of other: ObjectID) throws(WorkspaceError) -> Bool {
    try output(["merge-base", "--is-ancestor", commit, other], allowing: 0...128).status == 0
  }

  func tree(of commit: ObjectID) throws(WorkspaceError) -> ObjectID { try run(["rev-parse", "\(commit)^{tree}"]) }

  /// Whether `tip` has the changes that lead from `base` to `commit`.
  func presence(of commit: ObjectID, since base: String, in tip: ObjectID) throws(WorkspaceError) -> Presence {
    let tree = try tree(of: tip)
    // Copies of both commits with the same parent select the merge base.
    var sides: [ObjectID] = []
    for side in [tree, "\(commit)^{tree}"] {
      sides.append(try run(["commit-tree", "--no-gpg-sign", "-m", "Side", "-p", base, side]))
    }
    // A merge driver could hide a difference, or repeat lines. A bare repository has no `.gitattributes` to name one.
    var bare = self
    bare.folder = try run(["rev-parse", "--absolute-git-dir"])
    bare.settings += ["core.attributesFile=/dev/null"]
    let merge = try bare.output(["merge-tree", "--write-tree", "-z", "--no-messages"] + sides, allowing: 0...1)
    return merge.status != 0 ? .unclear : merge.fields.first == tree ? .present : .absent
  }

  /// The commits that `git log` selects, in its order.
  func commits(_ selection: [String]) throws(WorkspaceError) -> [LoggedCommit] {
    try output(["log", "-z", "--basic-regexp", "--format=%H%x09%S%x09\(Trailer.format)%n=%s%n%b"] + selection + ["--"])
      .fields
      .compactMap(LoggedCommit.init)
  }
}

/// The parts of a commit's message that say which work the commit brings or undoes.
struct LoggedCommit: Sendable {
  static let revertPrefix = "This reverts commit "

  let id: ObjectID
  /// The argument of `git log` through which the commit was found.
  let source: String
  let trailers: [String]
  let subject: String
  /// The lines of the message without bullets. Many squash merges quote the titles or trailers of the original commits.
  var quotes: Set<String> {
    let title = subject.split(separator: " (#").first ?? ""
    return Set(([title, subject[...]] + body).map { String($0.drop { "*- ".contains($0) }) })
  }
  private let body: [Substring]
  let reverted: [ObjectID]
  var revertsMerge: Bool { body.contains { $0.hasPrefix(LoggedCommit.revertPrefix) && $0.contains(", reversing") } }

  fileprivate init?(_ entry: String) {
    let lines = entry.split(whereSeparator: \.isNewline).map { $0.drop(while: \.isWhitespace) }
    guard let fields = lines.first?.split(separator: "\t").map(String.init), fields.count >= 2 else { return nil }
    id = fields[0]
    source = fields[1]
    trailers = Array(fields.dropFirst(2))
    subject = String(lines.dropFirst().first?.dropFirst() ?? "")
    body = Array(lines.dropFirst(2))
    reverted = lines.filter { $0.hasPrefix(LoggedCommit.revertPrefix) }.map {
      String($0.dropFirst(LoggedCommit.revertPrefix.count).prefix(while: \.isHexDigit))
    }
  }
}
