import ArgumentParser
import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

struct StateEdit: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "edit",
    abstract: "Edit a document in your editor, and keep what agents wrote meanwhile.",
    discussion: """
      Opens the value in $VISUAL or $EDITOR: a text as it is, and any other value as JSON. When the editor exits, your \
      changes are merged into the stored value. If that fails, your file stays on disk, and the command prints its path.

      Example:
        moai-flow state edit plan
      """)

  var folderUse: FolderUse { .writes }

  @Argument(help: "The key.")
  var key: String

  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let name = try StateKey(argument: key)
    let agent = try target.requiredAgentName()
    // The swarm is closed while the editor runs, so that agents can use the data folder.
    let reading = try await target.writingSwarm { try await $0.state.read(key) }
    if let type = reading?.type, type == .counter || type == .set {
      throw Failure(.usage, "\(key) is a \(type.rawValue), and only a map or a register can be edited as a document")
    }
    let draft = try DocumentDraft(reading?.value)
    do {
      guard let value = try draft.edit() else {
        draft.remove()
        return Terminal.note("\(key): nothing changed")
      }
      let result = try await output.reportingConflicts { try await merge(value, into: name, from: reading, as: agent) }
      draft.remove()
      if output.json { try output.write(result.json) } else { result.writeNotes() }
    } catch {
      let failure = Failure(error)
      let base = reading?.base.text.map { " --base \($0)" } ?? ""
      Terminal.writeError("your version is in \(draft.path)")
      if failure.status != .no {
        let command = "moai-flow state merge \(ShellWord.quoted(key)) -\(draft.isText ? " --string" : "")\(base)"
        Terminal.writeError("to write it, run: \(command) --agent \(agent) < \(ShellWord.quoted(draft.path))")
      }
      throw failure
    }
  }

  private func merge(
    _ value: StateValue, into name: StateKey, from reading: StateReading?, as agent: AgentID
  ) async throws -> KeyResult {
    try await target.writingSwarm { swarm in
      let state = StateSynchronizer(connection: swarm, coordinator: swarm.state.coordinator, agent: agent)
      do throws(SwarmError) { return try await state.merge(key, value, base: reading?.base) } catch {
        guard error.isStaleBase else { throw error }
      }
      // The history that the base names was trimmed or restored while the editor was open.
      return try await state.merge(key, value, base: reading.map { .value($0.value) })
    }
  }
}

extension SwarmError {
  fileprivate var isStaleBase: Bool {
    switch self {
    case .trimmed, .futureRevision: true
    default: false
    }
  }
}

/// A value in a private temporary file, for an editor.
private struct DocumentDraft {
  /// The longest that an editor may stay open.
  private static let patience = Duration.seconds(30 * 24 * 3_600)

  let path: String
  let isText: Bool
  private let folder: String
  private let original: StateValue?
  private let content: String

  init(_ value: StateValue?) throws(Failure) {
    original = value
    let text = value.map(\.stringValue) ?? ""
    isText = text.map { $0.isEmpty || $0.utf8.contains(UInt8(ascii: "\n")) } ?? false
    content = isText ? text ?? "" : JSONFileText().text(of: value ?? .null)
    folder = FileManager.default.temporaryDirectory.appendingPathComponent("moai-flow-edit-\(UUID())").path
    path = folder + (isText ? "/value.md" : "/value.json")
    guard mkdir(folder, 0o700) == 0, FileManager.default.createFile(atPath: path, contents: Data(content.utf8)) else {
      throw Failure(.engine, "\(path) cannot be written: \(String(cString: strerror(errno)))")
    }
  }

  /// Runs the editor. Returns the new value, or nil if it is unchanged.
  func edit() throws -> StateValue? {
    let environment = ProcessInfo.processInfo.environment
    let editor = ["VISUAL", "EDITOR"].compactMap { environment[$0] }.first { !$0.isEmpty } ?? "vi"
    var options = ChildProcess.Options(output: .inherited, errors: .inherited)
    options.descriptors = [STDIN_FILENO: STDIN_FILENO]
    // Control-C belongs to the editor.
    let handler = signal(SIGINT, SIG_IGN)
    defer { signal(SIGINT, handler) }
    // As in git, the variable is a shell command, such as `code --wait`.
    let child = try ChildProcess(["/bin/sh", "-c", "\(editor) \"$@\"", editor, path], options)
    guard child.wait(timeout: DocumentDraft.patience) == 0 else {
      throw Failure(.usage, "the editor '\(editor)' failed, so nothing was written; set EDITOR to choose another one")
    }
    let value = try isText ? savedText() : InputFile(path: path).json(limits: JSONLimits(bytes: 16 << 20))
    return value == original ?? "" ? nil : value
  }

  private func savedText() throws(Failure) -> StateValue {
    let text = try InputFile(path: path).text()
    if original == nil, let json = try? JSONParser().parse(text), json.objectValue != nil || json.arrayValue != nil {
      return json
    }
    // Many editors add a final line break, and reading drops a byte-order mark.
    let lineFeed = UInt8(ascii: "\n")
    var bytes = Array(text.utf8)
    if !content.isEmpty, content.utf8.last != lineFeed, bytes.last == lineFeed {
      bytes.removeLast(bytes.dropLast().last == UInt8(ascii: "\r") ? 2 : 1)
    }
    let mark = content.unicodeScalars.first == "\u{FEFF}" ? "\u{FEFF}" : ""
    return StateValue(mark + String(decoding: bytes, as: UTF8.self))
  }

  func remove() { try? FileManager.default.removeItem(atPath: folder) }
}
