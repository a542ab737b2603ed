import Foundation
import MoaiFlow
package import MoaiFlowWorkspace

/// The private folder with a project's slots, logs and kept folders.
///
/// It lies outside the project, or the project's tools would find the checkouts and an agent's tools would find the
/// project's configuration.
package struct SlotFolder: Sendable {
  static let clones = 1...RunnerLimits.slotCount
  /// These slots have no checkout. Each run locks one, which shows other processes that it is alive.
  static let coordinators = 101...100 + RunnerLimits.slotCount

  package let path: String

  /// Only computes the path.
  package init(for repository: ProjectRepository) throws(WorkspaceError) {
    let (environment, common) = (repository.environment, repository.checkout.commonFolder)
    let candidates = [environment["XDG_STATE_HOME"], environment["HOME"].map { "\($0)/.local/state" }]
    guard let state = candidates.compactMap(\.self).first(where: { $0.hasPrefix("/") }) else {
      throw WorkspaceError(.usage, "cannot choose a folder for the runner's clones; set HOME or XDG_STATE_HOME")
    }
    let project = PathName.components(of: common).last { $0 != ".git" } ?? ""
    let name = project.filter { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") }.prefix(32)
    var hash = StableHash()
    hash.combine(bytes: Array(common.utf8))
    let folder = "\(state)/moai-flow/runner/\(name)-\(String(hash.finalize() >> 32, radix: 16))"
    // Clients and the system report real paths. On macOS, `/tmp` and `/var` are symbolic links.
    path = ProjectFile.resolve(folder) ?? folder
  }

  package var logFolder: String { PathName.of("logs", in: path) }
  private var keptFolder: String { PathName.of("kept", in: path) }

  /// The folders that could not be stored in git.
  package var keptFolders: [String] { PrivateFiles.names(in: keptFolder).map { PathName.of($0, in: keptFolder) } }

  func create(for repository: ProjectRepository) throws(WorkspaceError) {
    let existing = PathName.ancestry(of: path).lazy.compactMap(FileKind.real).first ?? path
    guard PathName.relative(existing, to: repository.checkout.root) == nil else {
      throw WorkspaceError(
        .usage,
        "the runner would create its clones inside the repository, in \(path); set XDG_STATE_HOME to a folder outside the repository"
      )
    }
    try PrivateFiles.makeFolder(path)
    try requireFreeSpace(for: repository)
  }

  func requireFreeSpace(for repository: ProjectRepository) throws(WorkspaceError) {
    for folder in [path, repository.checkout.commonFolder]
    where PrivateFiles.freeSpace(at: folder) ?? .max < RunnerLimits.freeSpace {
      throw WorkspaceError(.system, SlotFolder.lowSpaceMessage(folder))
    }
  }

  static func lowSpaceMessage(_ folder: String) -> String {
    "the disk of \(folder) has less than \(RunnerLimits.freeSpace >> 20) MB free"
  }

  /// Locks the first free slot.
  func acquire(among numbers: ClosedRange<Int>) throws(WorkspaceError) -> Slot {
    for number in numbers {
      if let slot = try Slot(number: number, in: path) { return slot }
    }
    throw WorkspaceError(
      .refused,
      "all \(RunnerLimits.slotCount) clones that the runner allows for this project are in use; lower --jobs, or wait for another run to end"
    )
  }

  /// Locks the slots whose process has crashed.
  func acquireAbandoned() -> [Slot] {
    PrivateFiles.names(in: path).compactMap { name in
      guard let number = Int(name), PrivateFiles.status(of: "\(path)/\(number)/owner") != nil else { return nil }
      return try? Slot(number: number, in: path)
    }
  }

  /// Whether the run was started from this project, and its process is gone. The hub notices that only after `--lease`.
  package func hasLost(_ run: RunRecord) -> Bool {
    SlotFolder.coordinators.contains { number in
      SmallFile.text("\(path)/\(number)/owner")?.hasPrefix("\(run.runner)\n") == true
        && (try? Slot(number: number, in: path)) != nil
    }
  }

  /// Creates an empty file for the output of a detached run. Only the latest of these files are kept.
  package func newRunLog() throws(WorkspaceError) -> String {
    let logs = LogFolder(path: PathName.of("detached", in: path))
    logs.deleteOldLogs()
    return try logs.newLog(named: "\(getpid())")
  }

  func keptPath(named name: String) -> String { PathName.of(name.replacing("/", with: "-"), in: keptFolder) }

  /// Moves a folder out of its slot, and returns its new path. The runner never deletes it.
  func keep(_ folder: String, as name: String) throws(WorkspaceError) -> String {
    try PrivateFiles.makeFolder(keptFolder)
    let suffix = String(UInt32.random(in: 0...UInt32.max), radix: 16)
    let kept = keptPath(named: "\(name)-\(suffix)")
    guard rename(folder, kept) == 0 else { throw WorkspaceError("cannot move \(folder) to \(kept)", code: errno) }
    return kept
  }
}
