import MoaiFlowWorkspace

extension Git {
  /// Only this much of each test file is read.
  private static let testFileBytes = 2 << 20

  func changes(from old: ObjectID, to new: ObjectID) throws(WorkspaceError) -> [FileChange] {
    let fields = try output(["diff-tree", "-r", "-z", "--no-renames", old, new]).fields
    return stride(from: 0, to: fields.count - 1, by: 2).map { index in
      // The format is ":OLD-MODE NEW-MODE OLD-BLOB NEW-BLOB STATUS".
      let parts = fields[index].dropFirst().split(separator: " ")
      func version(_ side: Int) -> String? { parts[side] == "000000" ? nil : "\(parts[side]) \(parts[side + 2])" }
      return FileChange(path: fields[index + 1], old: version(0), new: version(1))
    }
  }

  func testChanges(in all: [FileChange]) throws(WorkspaceError) -> TestChanges {
    let changes = all.filter { TestCensus.applies(to: $0.path) }
    guard !changes.isEmpty else { return TestChanges(among: all) }
    let blobs = changes.flatMap { [$0.old, $0.new] }.compactMap { $0?.split(separator: " ").last }
    var rest = try output(["cat-file", "--batch=%(objectsize)"], input: blobs.flatMap { "\($0)\n".utf8 }).bytes[...]
    func next(_ path: String) -> TestCensus {
      let header = rest.prefix { $0 != UInt8(ascii: "\n") }
      let size = Int(String(decoding: header, as: UTF8.self))
      let contents = rest.dropFirst(header.count + 1).prefix(size ?? 0)
      rest = rest[contents.endIndex...].dropFirst(size == nil ? 0 : 1)
      return TestCensus(contents.prefix(Git.testFileBytes), path: path)
    }
    return TestChanges(
      changes.map { change in
        TestChanges.File(
          change, old: change.old.map { _ in next(change.path) }, new: change.new.map { _ in next(change.path) })
      }, among: all)
  }

  /// Whether the runner can find a test in the files of a commit. It reads the likeliest files only.
  func hasRecognizedTests(in commit: String) throws(WorkspaceError) -> Bool {
    let files = try output(["ls-tree", "-r", "-z", commit]).fields.filter {
      $0.hasPrefix("100") && TestCensus.applies(to: $0.afterTab)
    }
    let ordered =
      files.filter { TestCensus.hasTestName($0.afterTab) } + files.filter { !TestCensus.hasTestName($0.afterTab) }
    for start in stride(from: 0, to: min(ordered.count, 200), by: 10) {
      // The format is "MODE blob ID", a tab and the path.
      let added = ordered.dropFirst(start).prefix(10).map { entry in
        FileChange(path: entry.afterTab, old: nil, new: String(entry.prefix { $0 != "\t" }))
      }
      if try testChanges(in: added).addedTests > 0 { return true }
    }
    return false
  }

  func size(of commit: ObjectID, since base: String) throws(WorkspaceError) -> ChangeSize {
    var size = ChangeSize(files: 0)
    for entry in try output(["diff-tree", "-r", "-z", "--numstat", "--no-renames", base, commit]).fields {
      let counts = entry.split(separator: "\t").prefix(2).compactMap { Int($0) }
      size.files += 1
      size.added += counts.first ?? 0
      size.removed += counts.last ?? 0
      if counts.isEmpty { size.binaryFiles += 1 }
    }
    return size
  }

  /// A summary of a candidate's changes, followed by the patch.
  func diff(of candidate: Candidate) throws(WorkspaceError) -> String {
    // Larger files are shown as binary, which bounds the output for each file.
    var git = self
    git.settings.append("core.bigFileThreshold=1m")
    let output = try git.output(["diff-tree", "-p", "--stat", "--no-ext-diff", candidate.merge.tip, candidate.commit])
    return String(decoding: output.bytes.prefix(2 * RunnerLimits.transcriptDiff), as: UTF8.self)
  }
}
