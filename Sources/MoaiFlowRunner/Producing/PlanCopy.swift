import Foundation
import MoaiCRDT
import MoaiFlow
package import MoaiFlowWorkspace

/// A private copy of a plan's files as they were imported, from which agents read them even if they are uncommitted.
///
/// The paths do not come from the swarm, where an agent could change them to name any file.
package struct PlanCopy: Sendable {
  private struct Manifest: Sendable {
    /// The absolute path of the plan. Nil for a piped one.
    var path: String?
    var structure: MarkdownStructure?
    /// The relative names of the copies, starting with the plan.
    var files: [String] = []

    static let form = JSONRecord<Manifest>(.nullable("path", \.path, .string)) { Manifest(path: $0) }
      .adding(\.structure) { .optional("structure", $0, .word) }
      .adding(\.files) { .some("files", $0, .string) }
  }

  /// Every client may read inside its clone, and git never commits this folder.
  static let folderInClone = ".git/moai-plan"
  private static let companionBytes = 1 << 20

  private let name: String
  private let folder: String

  package init(of name: String, in slots: SlotFolder) {
    self.name = name
    folder = "\(slots.path)/plans/\(SmallFile.name(for: name))"
  }

  private var manifest: Manifest? { SmallFile.json("\(folder)/manifest").flatMap { try? Manifest.form.read(json: $0) } }
  private func copy(of file: String) -> String { PathName.of(SmallFile.name(for: file), in: folder) }

  package func store(
    _ text: String, of dialect: PlanDialect, at path: String?, structure: MarkdownStructure?, project: String
  ) throws {
    var manifest = Manifest(path: path, structure: structure, files: ["plan.txt"])
    if let path {
      let root = PathName.relative(path, to: project) == nil ? PathName.folder(of: path) : project
      manifest.files = [PathName.relative(path, to: root) ?? "plan.txt"]
      for companion in PlanCompanions.paths(of: dialect, text: text, at: path, in: root) {
        guard let name = PathName.relative(companion, to: root),
          let bytes = SmallFile.read(companion, limit: PlanCopy.companionBytes)
        else { continue }
        try PrivateFiles.write(bytes, to: copy(of: name))
        manifest.files.append(name)
      }
    }
    let obsolete = Set(self.manifest?.files ?? []).subtracting(manifest.files)
    try PrivateFiles.write(text.utf8, to: copy(of: manifest.files[0]))
    try PrivateFiles.write(JSONWriter.bytes(Manifest.form.json(of: manifest)), to: "\(folder)/manifest")
    for file in obsolete { unlink(copy(of: file)) }
  }

  /// Returns the paths of the copies, relative to the clone. They are empty if another machine imported the plan.
  func install(in clone: String) throws -> [String] {
    let target = PathName.of(PlanCopy.folderInClone, in: clone)
    guard PrivateFiles.isInside(target, of: clone) else { return [] }
    try PrivateFiles.remove(target)
    return try (manifest?.files ?? []).compactMap { file in
      guard let bytes = SmallFile.read(copy(of: file)) else { return nil }
      try PrivateFiles.write(bytes, to: PathName.of(file, in: target))
      return PathName.of(file, in: PlanCopy.folderInClone)
    }
  }

  /// Returns the plan's path if the task's item has been removed or checked since the import.
  func fileThatDropped(_ task: TaskStatus, in state: RunnerState) async throws -> String? {
    guard let manifest, let path = manifest.path, let file = manifest.files.first, let bytes = SmallFile.read(path),
      let old = SmallFile.text(copy(of: file)),
      case let new = String(decoding: TextDecoder.text(of: bytes, beginsWithASCII: false), as: UTF8.self), new != old
    else { return nil }
    let stored = try await state.request { _ in try await StoredPlan(name, in: state.reader) }
    func lists(_ text: String) throws -> Bool {
      let document = try PlanDocument.parse(text, at: path, structure: manifest.structure, order: .parallel)
      return PlanMatching(document, to: stored).openTasks.contains { $0.id == task.id }
    }
    guard (try? lists(old)) == true else { return nil }
    do { return try lists(new) ? nil : path } catch {
      throw AttemptAborted(
        outcome: .halted("\(path) has changed and cannot be read (\(error)); correct it, and run it again"))
    }
  }
}
