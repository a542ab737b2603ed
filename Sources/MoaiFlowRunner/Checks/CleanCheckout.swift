import MoaiFlow
import MoaiFlowWorkspace

/// Prepares a reused checkout so that it behaves like a fresh clone after the setup command.
///
/// Cleaning keeps the caches, but deletes the setup's other output. A tool that trusts its cache would not rebuild that
/// output. The checkout therefore remembers what the setup creates, and starts from nothing if a part of it is missing.
struct CleanCheckout {
  let checkout: Checkout
  let settings: RunnerSettings
  let commands: CommandRunner

  private var recordFile: String { checkout.folder + ".built" }

  /// The first field of the record. Other options produce other output.
  private var options: String {
    SmallFile.name(for: ([settings.setup ?? "", "\(settings.isSandboxed)"] + settings.cached).joined(separator: "\0"))
  }

  /// Nil if no setup with these options has succeeded in the checkout.
  private var expectedOutput: [String]? {
    let fields = (SmallFile.text(recordFile) ?? "").split(separator: "\0").map(String.init)
    return fields.first == options ? Array(fields.dropFirst()) : nil
  }

  /// Returns the failure of the setup command.
  func prepare(_ tree: ObjectID, head: ObjectID) throws -> CommandFailure? {
    guard settings.setup != nil else { return try resetAndSetUp(tree, head: head) }
    if let expected = expectedOutput {
      if let failure = try resetAndSetUp(tree, head: head) { return failure }
      let missing = expected.filter { PrivateFiles.status(of: PathName.of($0, in: checkout.folder)) == nil }
      if missing.isEmpty {
        try recordOutput()
        return nil
      }
      commands.log?.add(.note, "The setup did not recreate \(missing.summarized), so it runs again in a fresh clone.")
    }
    try discard()
    if let failure = try resetAndSetUp(tree, head: head) { return failure }
    try recordOutput()
    return nil
  }

  /// Deletes the checkout with its caches.
  func discard() throws(WorkspaceError) {
    try PrivateFiles.remove(recordFile)
    try checkout.delete()
  }

  /// The untracked files and folders that the next cleaning deletes.
  func disposableFiles() throws(WorkspaceError) -> [String] {
    // Python writes bytecode only for the modules that it happens to import.
    let kept = (settings.cached + ["__pycache__"]).map { "--exclude=\($0)" }
    return try checkout.git.output(["ls-files", "-z", "--others", "--directory", "--no-empty-directory"] + kept).fields
  }

  private func resetAndSetUp(_ tree: ObjectID, head: ObjectID) throws -> CommandFailure? {
    try checkout.reset(to: tree, head: head, deleting: .everything(except: settings.cached))
    return try checkout.setUp(tree, with: commands)
  }

  private func recordOutput() throws(WorkspaceError) {
    try PrivateFiles.write(([options] + (try disposableFiles())).nulSeparated, to: recordFile)
  }
}
