import Foundation
import MoaiFlow
import MoaiFlowWorkspace

extension WorkFolder {
  /// Copies the agent's changes to files that are never committed: those from `--copy` and from the setup command.
  ///
  /// - Returns: a warning that names them. Nil if there are none.
  func keepLeftOutFiles() throws(WorkspaceError) -> String? {
    guard let record else { return nil }
    let generated = record.setupOutput.subtracting(record.copiedPaths).filter { path in
      PrivateFiles.status(of: PathName.of(path, in: checkout.folder))?.changeTime ?? 0 > record.startTime
    }
    let paths = (project.copied.changedPaths(in: checkout.folder) + generated.sorted()).filter { path in
      let file = PathName.of(path, in: checkout.folder)
      return PrivateFiles.isInside(file, of: checkout.folder) && !FileKind.isLink(file) && FileKind(at: file) == .file
    }
    guard !paths.isEmpty else { return nil }
    let kept = project.slots.keptPath(named: "\(record.attempt)-files")
    var room = RunnerLimits.copiedBytes
    var isComplete = true
    for path in paths {
      guard let bytes = SmallFile.read(PathName.of(path, in: checkout.folder), limit: room) else {
        isComplete = false
        continue
      }
      room -= bytes.count
      try PrivateFiles.write(bytes, to: PathName.of(path, in: kept))
    }
    let saved = isComplete ? "They are" : "Up to \(RunnerLimits.copiedBytes >> 20) MB of them are"
    return
      "Changes to \(paths.map(\.harmless).summarized) do not land, because files from --copy and --setup are never committed. \(saved) saved in \(kept)"
  }
}
