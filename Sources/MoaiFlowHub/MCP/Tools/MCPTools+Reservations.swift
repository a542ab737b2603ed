import HTTPTypes
import MoaiCRDT
import MoaiFlow

extension MCPTool {
  static let reservations = [
    MCPTool(
      name: "reserve",
      description: """
        Lock files before you edit them, so that other agents leave them alone. Call release when you are done. Your \
        locks also end if you go offline. If another agent holds a file, the call fails and names that agent.
        """,
      method: .post, path: "reservations", effect: .adds,
      arguments: [
        texts("files", about: "Paths relative to the project root, or .gitignore-style patterns."),
        texts("names", about: "Other resources to lock, such as \"staging-db\"."),
        text("purpose", about: "Shown to other agents."),
        flag("shared", about: "Take a read lock, which several agents can hold."),
        waitTime(for: "the files to be free"),
        number("lease_ms", about: "Unlock automatically after this many ms."),
        text("lease", about: "To unlock automatically when your task ends, pass the handle that task_claim returned."),
      ], whole: "everything was reserved; see reservations_list", isCore: true, editEffect: .reservesFiles),
    MCPTool(
      name: "release",
      description: "Unlock files or resources that you reserved. Call this as soon as you are done with them.",
      method: .post, path: "reservations/release", effect: .replaces,
      arguments: [text("token", about: "The handle that reserve returned.").required], isCore: true,
      handler: { try await $0.release() }),
    MCPTool(
      name: "reservations_list",
      description: "List the reserved files and resources, with the agent that holds each and its purpose.",
      method: .get, path: "reservations", effect: .reads,
      arguments: [text("file", about: "Show only reservations that cover this path.")] + paging,
      list: List(field: "reservations", rest: .none),
      handler: { try await $0.listReservations() }),
  ]
}
