import MoaiCRDT
import MoaiFlow

/// What a person may ask an agent for by a word; clients show these as commands.
struct MCPPrompt {
  private static let all = [
    MCPPrompt(
      name: "catch_up", about: "What happened since you last looked",
      text: """
        Call catch_up and tell me in a few lines what concerns us: tasks, messages, votes, changed values. Then acknowledge it with \
        its handle. Do nothing else yet.
        """),
    MCPPrompt(
      name: "work", about: "Work on tasks from the shared queue until it is empty",
      text: """
        Work through the shared queue: claim a task with task_claim, do it, finish it with task_complete (or \
        task_fail, with the reason), and claim the next. Answer messages in between. When no task is left, \
        summarize the results.
        """),
    MCPPrompt(
      name: "hand_over", about: "Hand over your work so that other agents can continue",
      text: """
        Hand over: write down in shared values, with state_set or task_complete, what others need from our work; give \
        back tasks that are not begun with task_release; answer open messages and votes; then tell all agents with \
        send_message what is done and what is not.
        """),
  ]

  private let name: String
  private let about: String
  private let text: String

  static let list = StateObject.empty.setting(
    "prompts",
    to: .array(
      all.map { prompt in
        [
          "name": StateValue(prompt.name), "title": StateValue(MCPTool.title(of: prompt.name)),
          "description": StateValue(prompt.about),
        ]
      }))

  static func get(_ params: StateValue) throws(MCPError) -> StateObject {
    guard let prompt = all.first(where: { StateValue($0.name) == params["name"] }) else {
      throw MCPError(
        .invalidParams, "there is no such prompt; the prompts are \(all.map(\.name).joined(separator: ", "))")
    }
    return StateObject.empty.setting("description", to: StateValue(prompt.about))
      .setting("messages", to: [["role": "user", "content": ["type": "text", "text": StateValue(prompt.text)]]])
  }
}
