import MoaiCRDT
import MoaiFlow

/// The document in which the agents of one run share the helpers that several tasks need.
///
/// It maps a path to the text of that file. An agent cannot import work that has not landed, so it copies the file. The
/// first agent to add a path decides its text, and git merges the identical copies without a conflict.
struct RunNotes: Sendable {
  let key: String
  private var paths: [String] = []

  /// The key is not under `runner/`, where agents may not write.
  static func key(ofRun number: Int) -> String { "run-notes/\(number)" }

  init(ofRun number: Int, in state: RunnerState) async throws {
    let key = RunNotes.key(ofRun: number)
    self.key = key
    let value = try await state.request { _ in try await state.reader.read(key) }?.value
    paths = value?.objectValue?.fields.map(\.name.string) ?? []
  }

  /// - Parameter isClient: whether the agent has the swarm's tools, and not its commands.
  func promptSection(isClient: Bool) -> String {
    let listed = paths.prefix(RunnerLimits.listLength).map { $0.harmless.shortened(bytes: 200) }
    let contents =
      listed.isEmpty
      ? "It does not exist until an agent adds a helper."
      : "It has these files so far:\n\n" + AgentPrompt.indented(listed.joined(separator: "\n"))
    let reading = isClient ? "state_get" : "'moai-flow state get \(key)'"
    let adding =
      isClient
      ? #"Call state_update with {"op": "set", "path": "/src~1money.py", "value": "TEXT OF THE FILE"}, where ~1 is a /. "#
        + "Pass the revision that you read as if_revision, or 0 if there was no document."
      : AgentPrompt.indented(#"moai-flow state merge \#(key) '{"PATH": "TEXT OF THE FILE"}' --prefer stored"#)
    return """
      ## Shared notes

      The agents of this run share the document \(key). \(contents)

      Before you write a helper that another task may need too, read the notes with \(reading). If the helper is there \
      but not in your folder, copy its file unchanged, because identical files merge. If it is not there, put it in a \
      file of its own, and add that file to the notes at once, before your other work:

      \(adding)

      Then read the notes once more. If another agent added the same helper first, use that one.
      """
  }
}
