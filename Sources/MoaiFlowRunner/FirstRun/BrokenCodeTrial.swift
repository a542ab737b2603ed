import MoaiFlow
import MoaiFlowWorkspace

/// Breaks a project's files on purpose, to find out whether its check tests the clone.
///
/// The runner can only guess which files are code. If the check passes with those broken, the other files are broken
/// too, before the check is blamed.
struct BrokenCodeTrial {
  enum Result {
    case caught
    /// The check noticed only the second round. The paths are those of the first.
    case caughtInOtherFiles(missed: [String])
    /// The check noticed nothing, although files were broken that are certainly code.
    case missed
    /// The text says why the trial proves nothing.
    case inconclusive(String)
  }

  private struct File {
    let mode: Substring
    let path: String

    var name: Substring { path.split(separator: "/").last ?? "" }
    var suffix: Substring? { name.dropFirst().contains(".") ? name.split(separator: ".").last : nil }
    var isSource: Bool { BrokenCodeTrial.sourceExtensions.contains(suffix) }

    func mentions(_ words: [String]) -> Bool { words.contains { path.lowercased().contains($0) } }
  }

  private static let sourceExtensions: Set<Substring?> = [
    "py", "js", "mjs", "cjs", "jsx", "ts", "tsx", "rs", "go", "swift", "c", "cc", "cpp", "h", "hpp", "java", "kt", "rb",
  ]
  private static let buildWords = ["setup.py", "config", "package.swift", "build.rs"]

  /// The folder whose files are broken. Empty for the whole repository.
  let folder: String
  private let commit: ObjectID
  private let git: Git
  private let sources: [File]
  private let others: [File]

  init(on commit: ObjectID, of project: RunnerProject, using git: Git) throws(WorkspaceError) {
    self.commit = commit
    self.git = git
    let settings = project.settings
    let all = try git.output(["ls-tree", "-r", "-z", commit]).fields.filter { $0.hasPrefix("100") }.map {
      File(mode: $0.prefix(6), path: $0.afterTab)
    }
    func isTest(_ file: File) -> Bool {
      TestCensus.namesTests(file.path[...]) || settings.protected.contains { $0.matches(file.path) }
    }
    let scripts = BrokenCodeTrial.scripts(in: [settings.setup ?? "", settings.check])
    let candidates = all.filter {
      !isTest($0) && !$0.name.hasPrefix(".git") && !scripts.covers(FileChange(path: $0.path, old: "", new: ""))
    }
    func isCode(_ file: File) -> Bool {
      file.isSource && !file.mentions(["test", "spec"] + BrokenCodeTrial.buildWords)
        && !settings.check.contains(file.path)
    }
    // In a monorepo, the tests of another folder must not pass for those of this one.
    let start = project.repository.startFolder
    let folder = candidates.contains { $0.path.hasPrefix("\(start)/") && isCode($0) } ? start : ""
    let own = candidates.filter { folder.isEmpty || $0.path.hasPrefix("\(folder)/") }
    let sources = own.filter(isCode)
    // If the sources are in the language of the tests, the guess was good. A check of an installed copy then must not
    // pass the trial only because it reads a manifest.
    let isGoodGuess = !Set(sources.map(\.suffix)).isDisjoint(with: all.filter(isTest).map(\.suffix))
    func mayBeManifest(_ file: File) -> Bool {
      let isAtTop = !file.path.dropFirst(folder.isEmpty ? 0 : folder.count + 1).contains("/")
      let isProgram = file.mode == "100755" || TestCensus.sourceExtensions.contains(file.suffix ?? "")
      return isAtTop && (!isProgram || file.mentions(BrokenCodeTrial.buildWords))
    }
    self.folder = folder
    self.sources = sources
    others = own.filter { !isCode($0) && !(isGoodGuess && mayBeManifest($0)) }
  }

  /// The files that the commands themselves consist of, such as a script or a Makefile. Breaking them would prove nothing.
  private static func scripts(in commands: [String]) -> ProtectedFiles {
    let starts = commands.flatMap { ShellScanner.commands(in: $0) }.map { command in
      let words = command.words.map(\.text)
      let script = words.dropFirst().prefix(1).filter { word in
        words[0] == "cd" || TestCensus.sourceExtensions.contains(word.split(separator: ".").last ?? "")
      }
      return (Array(words.prefix(1)) + script).map(ShellWord.quoted).joined(separator: " ")
    }
    return ProtectedFiles(check: starts.joined(separator: "\n"), patterns: [])
  }

  /// - Parameter fails: runs the check on a commit.
  func run(fails: (ObjectID) throws -> Bool) throws -> Result {
    if !sources.isEmpty, try fails(try commit(breaking: sources)) { return .caught }
    if !others.isEmpty, try fails(try commit(breaking: sources + others)) {
      return .caughtInOtherFiles(missed: sources.map(\.path))
    }
    guard sources.isEmpty else { return .missed }
    return .inconclusive(
      others.isEmpty ? "the project has no file to break" : "the check also passes when the project's files are broken")
  }

  private func commit(breaking files: [File]) throws(WorkspaceError) -> ObjectID {
    // The check has left the last broken commit in the checkout's index, so this uses one of its own.
    var git = git
    git.environment["GIT_INDEX_FILE"] = git.environment["GIT_INDEX_FILE"].map { $0 + ".broken" }
    try git.run(["read-tree", commit])
    let blob = try git.run(["hash-object", "-w", "--stdin"], input: Array(")( this file is broken on purpose\n".utf8))
    try git.run(
      ["update-index", "-z", "--index-info"], input: files.map { "\($0.mode) \(blob)\t\($0.path)" }.nulSeparated)
    return try git.run([
      "commit-tree", "--no-gpg-sign", "-m", "Break the code", "-p", commit, try git.run(["write-tree"]),
    ])
  }
}
