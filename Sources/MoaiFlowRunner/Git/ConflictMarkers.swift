import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// Writes conflicts into an agent's folder so that each file shows both sides, and recognizes the markers that remain.
enum ConflictMarkers {
  /// Git labels conflict markers with the names of the merged commits. This suffix makes them recognizable.
  static let labelSuffix = "^{commit}"
  private static let landed = "landed (target branch)"
  private static let yours = "yours (this task)"

  static func areIn(_ file: String) -> Bool { lines(of: file).contains(where: isMarker) }

  /// The files of a tree that still have markers from an earlier attempt.
  static func files(in tree: ObjectID, using git: Git) throws(WorkspaceError) -> [String] {
    let search = ["grep", "-lz", "--basic-regexp", "-e", "^<<<<<<<* \(landed)", "-e", "^>>>>>>>* \(yours)", tree, "--"]
    return try git.output(search, allowing: 0...1).fields.map { String($0.dropFirst(tree.count + 1)) }
  }

  /// Call this after the merge's tree is checked out.
  static func write(_ merge: Merge, in checkout: Checkout, slot: Slot) throws(WorkspaceError) {
    for (path, entries) in Dictionary(grouping: merge.conflictEntries, by: \.afterTab) {
      let file = PathName.of(path, in: checkout.folder)
      guard let status = PrivateFiles.status(of: file), status.st_mode & S_IFMT == S_IFREG else { continue }
      let contents =
        areIn(file)
        ? Array(lines(of: file).map(relabelled).joined(separator: [UInt8(ascii: "\n")]))
        : try textMerge(of: entries, using: checkout.git, slot: slot)
      if let contents { try PrivateFiles.write(contents, to: file, mode: status.st_mode & 0o777) }
    }
  }

  /// A merge driver that fails leaves only the target's version. Returns nil for a binary or deleted file.
  private static func textMerge(of entries: [String], using git: Git, slot: Slot) throws(WorkspaceError) -> [UInt8]? {
    var files: [String] = []
    for stage in ["2", "1", "3"] {
      // The format is "MODE BLOB STAGE\tPATH".
      let blob = entries.map { $0.prefix { $0 != "\t" }.split(separator: " ") }.first { $0.last == stage[...] }?[1]
      guard blob != nil || stage == "1" else { return nil }
      var contents: [UInt8] = []
      if let blob { contents = try git.output(["cat-file", "blob", String(blob)]).bytes }
      files.append(slot.path("merge-\(stage)"))
      try PrivateFiles.write(contents, to: slot.path("merge-\(stage)"))
    }
    let result = try git.output(
      ["merge-file", "-p", "-L", landed, "-L", "base", "-L", yours] + files, allowing: 0...255)
    return result.status <= 127 ? result.bytes : nil
  }

  private static func lines(of file: String) -> [ArraySlice<UInt8>] {
    SmallFile.read(file, limit: ChildProcess.outputLimit)?.split(
      separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false) ?? []
  }

  private static func isMarker(_ line: ArraySlice<UInt8>) -> Bool {
    (line.starts(with: "<<<<<<<".utf8) || line.starts(with: ">>>>>>>".utf8))
      && [labelSuffix, landed, yours].contains { String(decoding: line, as: UTF8.self).contains($0) }
  }

  private static func relabelled(_ line: ArraySlice<UInt8>) -> [UInt8] {
    guard isMarker(line) else { return Array(line) }
    let label = (line.first == UInt8(ascii: "<") ? landed : yours) + (line.last == UInt8(ascii: "\r") ? "\r" : "")
    return Array(line.prefix { $0 == line.first }) + Array(" \(label)".utf8)
  }
}
