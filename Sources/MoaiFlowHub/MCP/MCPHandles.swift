import MoaiCRDT
package import MoaiFlow
import Synchronization

/// Short forms of lease tokens and cursors, which models copy more reliably than the long ones.
///
/// A response has a `handle` in place of each `token`, and of a `cursor` from which the next call continues. A tool
/// accepts either form.
///
/// The handle of a token or a plain cursor is the same value with only the last four digits of its epoch, so it needs no
/// state. It is expanded before the swarm sees it, so the swarm checks the lease as it does for any token.
package struct MCPHandles: Sendable {
  let epoch: Epoch

  package init(epoch: Epoch) { self.epoch = epoch }

  /// `L57-a3f1` for a reservation, `L57.8-a3f1` or `L57.8.2-a3f1` for a task. A task from before a restore has no short form.
  func handle(for token: LeaseToken) -> String {
    guard token.epoch == epoch, token.task.epoch == epoch else { return token.description }
    let task = token.task.description.split(separator: "-").dropFirst().map(String.init)
    return "L" + (["\(token.revision)"] + (task == ["\(token.revision)"] ? [] : task)).joined(separator: ".") + suffix
  }

  func handle(for cursor: Cursor) -> String { cursor.epoch == epoch ? "C\(cursor.revision)\(suffix)" : "\(cursor)" }

  /// The token or cursor of a handle. Any other text is returned as it is.
  ///
  /// A handle from another epoch expands to a value of an epoch that no swarm has, so it is rejected as the original would be.
  package func expanding(_ text: String) -> String {
    let parts = text.dropFirst().split(separator: "-", omittingEmptySubsequences: false)
    guard parts.count == 2, parts[1].utf8.count == 4, let digits = UInt64(parts[1], radix: 16) else { return text }
    let epoch = text.hasSuffix(suffix) ? epoch : Epoch(digits)
    let numbers = parts[0].split(separator: ".", omittingEmptySubsequences: false)
    switch text.first {
    case "C": return Cursor("\(epoch)-\(parts[0])")?.description ?? text
    case "L":
      let task = numbers.count == 1 ? numbers[0...] : numbers[1...]
      return LeaseToken("\(epoch)-\(task.joined(separator: "-")).\(epoch)-\(numbers[0])")?.description ?? text
    default: return text
    }
  }

  private var suffix: String { "-" + epoch.description.suffix(4) }
}

/// Remembers the catch-up cursors behind their handles. These cursors hold too much to be shortened without state.
///
/// A hub that does not know a handle acknowledges nothing, so the agent sees the same items again and loses none.
final class CatchUpHandles: Sendable {
  private let cursors = Mutex(GenerationalCache<String, String>(generationCost: 5_000))

  static func isHandle(_ text: String) -> Bool { text.utf8.count == 9 && text.first == "A" }

  func handle(for cursor: String, of agent: AgentID) -> String {
    let handle = "A" + CommandID(hashing: cursor).description.suffix(8)
    _ = cursors.withLock { $0.store(cursor, for: "\(agent)/\(handle)") }
    return handle
  }

  func cursor(for handle: String, of agent: AgentID) -> String? {
    cursors.withLock { $0["\(agent)/\(handle)"] }
  }
}

extension MCPToolCall {
  private var handles: MCPHandles { MCPHandles(epoch: backend.swarm.epoch) }

  /// Replaces handles in the arguments with their long forms, and task numbers with strings.
  mutating func expandHandles() {
    arguments = expandingHandles(in: arguments)
    if let writes = arguments["writes"]?.arrayValue {
      let expanded = writes.map { write in write.objectValue.map { .object(expandingHandles(in: $0)) } ?? write }
      arguments = arguments.setting("writes", to: .array(expanded))
    }
    for name: UTF8String in ["task", "id"] {
      if let number = MCPTool.integer(arguments[name]) {
        arguments = arguments.setting(name, to: StateValue("\(number)"))
      }
    }
  }

  private func expandingHandles(in object: StateObject) -> StateObject {
    var object = object
    for name: UTF8String in ["token", "lease", "since", "base", "at", "if_revision"] {
      guard let text = object[name]?.stringValue else { continue }
      object = object.setting(name, to: StateValue(handles.expanding(text)))
    }
    return object
  }

  /// Replaces each `token` with a `handle`, and also the plain `cursor` of a tool that continues from it.
  func usingHandles(in response: StateObject) -> StateObject {
    func visit(_ value: StateValue) -> StateValue {
      if let elements = value.arrayValue { return .array(elements.map(visit)) }
      guard let object = value.objectValue else { return value }
      // Values that agents wrote are not changed.
      let fields = object.fields.map { MCPBudget.free.contains($0.name) ? $0 : .init($0.name, visit($0.value)) }
      func handle(_ name: UTF8String) -> StateValue? {
        object[name]?.stringValue.flatMap(LeaseToken.init).map { StateValue(handles.handle(for: $0)) }
      }
      var visited = StateObject(ascending: fields)
      if let handle = handle("token") { visited = visited.removing("token").setting("handle", to: handle) }
      // A reservation names the lease that it ends with.
      if let lease = handle("lease") { visited = visited.setting("lease", to: lease) }
      return .object(visited)
    }
    let visited = visit(.object(response)).objectValue ?? response
    guard tool.continuesFromCursor, response["next"]?.stringValue == nil,
      let cursor = response["cursor"]?.stringValue.flatMap({ Cursor($0) })
    else { return visited }
    return visited.removing("cursor").setting("handle", to: StateValue(handles.handle(for: cursor)))
  }
}
