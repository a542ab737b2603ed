import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

/// The guard's decision on one tool call of a coding agent.
struct ToolCallCheck {
  /// How long git may take to list the files that a command would discard. The whole hook has 2.5 seconds.
  private static let gitTimeout = Duration.seconds(2)

  let input: HookInput
  let target: TargetOptions
  let policy: GuardPolicy

  /// The reason to refuse the call, or nil to allow it.
  func refusal() async throws -> String? {
    switch ToolCall(input) {
    case .other: return nil
    case .unreadable(let tool):
      guard policy.isStrict || !tool.isEmpty else { return nil }
      return policy.refusal(ofUnchecked: "the input names no file or command")
    case .edit(let paths): return try await refusal(ofEdits: paths)
    case .shell(let command): return try await refusal(ofCommand: command)
    }
  }

  private var folder: String { input.toolFolder ?? FileManager.default.currentDirectoryPath }

  private func refusal(ofEdits paths: [String]) async throws -> String? {
    let located = GuardedFiles(paths, from: folder, target)
    if let refusal = policy.refusal(ofFilesOutsideProjects: located) { return refusal }
    for (target, files) in located.groups {
      let session = try HookSession(input, target)
      let check = FileCheck(target: target, identity: session.identity, policy: policy)
      guard let (swarm, reserved) = try await check.load() else {
        if let refusal = check.refusalWithoutSwarm { return refusal }
        continue
      }
      if let conflict = conflict(overEndsOf: paths, files, reserved) { return conflict.refusal }
      if let refusal = try await check.refusal(ofEdits: files, reserved, in: swarm) { return refusal }
      for file in files { session.record(.willEdit(file)) }
    }
    return nil
  }

  /// Gemini CLI's `replace` accepts the end of a path, such as `parser.swift` for `src/parser.swift`.
  private func conflict(overEndsOf paths: [String], _ files: [ProjectFile], _ reserved: ReservedFiles) -> ReservedFiles
    .Conflict?
  {
    guard input.client == .gemini, input.toolName == "replace", let root = files.first?.root,
      files.allSatisfy({ FileStamp($0.path) == nil })
    else { return nil }
    return reserved.firstConflict(in: root) { name in paths.contains { name.hasSuffix("/" + $0) } }
  }

  private func refusal(ofCommand command: String) async throws -> String? {
    let effects = ShellEffect.all(in: command, from: folder)
    let patched = effects.compactMap { if case .patches(let path) = $0 { path } else { nil } }
    let session = try HookSession(input, target)
    let check = FileCheck(target: target, identity: session.identity, policy: policy)
    let reserved: ReservedFiles?
    do { reserved = try await check.load()?.reserved } catch {
      // An outage must not stop commands such as `ls`, even with --strict.
      guard effects.isEmpty else { throw error }
      return nil
    }
    guard let reserved else { return effects.isEmpty ? nil : check.refusalWithoutSwarm }
    if let root = target.projectRoot, !reserved.others.isEmpty {
      for effect in effects {
        if let refusal = try refusal(of: effect, in: root, reserved) { return refusal }
      }
    }
    if !patched.isEmpty, let refusal = try await refusal(ofEdits: patched) { return refusal }
    session.record(.commandStarted)
    if let root = target.projectRoot {
      // The command may run in another worktree than the session started in.
      session.shellSnapshot.save(reserved, in: ProjectFile(folder, from: "/", in: root)?.root ?? root)
    }
    return nil
  }

  private func refusal(of effect: ShellEffect, in root: String, _ reserved: ReservedFiles) throws -> String? {
    func conflict(over path: String) -> ReservedFiles.Conflict? {
      ProjectFile(path, from: "/", in: root).flatMap { reserved.conflict(overTree: $0) }
    }
    switch effect {
    case .patches: return nil
    case .changes(let path): return conflict(over: path)?.refusal
    case .discards(let discard):
      let files = try discard.affectedFiles(timeout: ToolCallCheck.gitTimeout)
      return files.lazy.compactMap(conflict).first.map {
        "\($0.summary), and '\(discard.name)' would discard its uncommitted changes. Name only your own files, or ask \($0.reservation.agent)."
      }
    }
  }
}
