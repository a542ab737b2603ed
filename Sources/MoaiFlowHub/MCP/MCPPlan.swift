import HTTPTypes
import MoaiCRDT
package import MoaiFlow

/// A request of the HTTP interface that a tool makes.
package struct MCPCall: Sendable, Hashable {
  package let method: String
  /// Not encoded.
  package let path: [String]
  package var isBelowSwarm = true
  package var query: [String: String] = [:]
  package var body: StateValue?
  /// Milliseconds that its answer may take longer than others.
  package var wait: Int64 = 0

  /// Fields that every answer of a hub to it has: by them it is told from what somebody else says in the hub's place.
  package var marks: [String] {
    let path = (isBelowSwarm ? ["v1", "swarms", "default"] : []) + path
    guard let route = Route.all.first(where: { $0.method.rawValue == method && $0.fits(path) }) else { return [] }
    return (route.answers.fields ?? []).filter(\.isRequired).map(\.name)
  }
}

/// What a call of a tool asks the hub for.
struct MCPPlan {
  /// One after another; the answer to the last one is the tool's.
  var calls: [MCPCall]
  var budget: MCPBudget
  /// The answer is one element of such a list.
  var wrapping: UTF8String?
  /// Only this field of the answer's value is wanted.
  var field: String?
}

extension MCPTool {
  /// - Parameter agent: who calls; never an argument.
  /// - Throws: for arguments that are missing, too many, or out of their bounds.
  func plan(_ given: StateValue, as agent: AgentID) throws(WireError) -> MCPPlan {
    let fields = try checked(given)
    let range = Int64(MCPTool.byteRange.lowerBound)...Int64(MCPTool.byteRange.upperBound)
    let takesNext = name == "task_complete" && fields.object["next"] == true
    let standard = takesNext ? MCPTool.defaultBytes : defaultBytes
    let bytes = Int(try fields.integer("max_bytes", in: range, default: Int64(standard)))
    var budget = MCPBudget(bytes: bytes, list: list, whole: note)
    if takesNext { (budget.list, budget.inside) = (List(field: "tasks", rest: .taken(nil)), "next") }
    var left = fields.object.removing("max_bytes")
    var calls: [MCPCall] = []
    if name == "read_inbox", let read = try fields.elements("ack") {
      // The request has another name for them, by which it would refuse them.
      for (id, place) in read {
        guard MessageID(try WireObject.text(id, place).string) != nil else {
          throw WireError(place, "must be the id of a message")
        }
      }
      if !read.isEmpty {
        let path = ["agents", agent.description, "inbox", "ack"]
        calls.append(MCPCall(method: "POST", path: path, body: ["ids": .array(read.map(\.value))]))
      }
      left = left.removing("ack")
    }
    if name == "task_claim", let task = left["task"]?.stringValue {
      if let other = left.fields.first(where: { !["task", "lease_ms", "wait_ms"].contains($0.name) }) {
        throw WireError(JSONPointer.root.appending(other.name.string), "cannot be combined with task")
      }
      let body: StateValue = ["agent_id": .string(agent.name), "lease_ms": left["lease_ms"] ?? 600_000]
      return MCPPlan(
        calls: [MCPCall(method: "POST", path: ["tasks", task, "claim"], body: body)], budget: budget, wrapping: "tasks")
    }
    // These are the server's own.
    for own in ["brief", "next"] where ["task_list", "task_complete"].contains(name) {
      left = left.removing(UTF8String(own))
    }
    if var look = try look(left, as: agent, bytes) {
      look.calls = calls + look.calls
      return look
    }
    let field = name == "state_get" ? left["field"]?.stringValue : nil
    if field != nil { left = left.removing("field") }
    for standard in defaults.fields where fields.optional(standard.name.string) == nil {
      left = left.setting(standard.name, to: standard.value)
    }
    let segments = try self.segments(fields, as: agent, &left)
    if case .taken(let count?)? = list?.rest, let asked = left[count]?.intValue {
      left = left.setting(count, to: .int(min(asked, Int64(bytes / MCPBudget.takenBytes))))
    }
    // Where the interface has a budget of its own, it is this one; what it does not count has room, too.
    if name == "catch_up" { left = left.setting("max_bytes", to: .int(Int64(MCPTool.newsBytes(of: bytes)))) }
    if name == "state_changes" { left = left.setting("max_bytes", to: .int(Int64(bytes - bytes / 8))) }
    // Clients send null for arguments that they leave out, so an empty string is what clears a field.
    for field in ["assigned_to", "title", "deadline", "approval"] as [UTF8String]
    where name == "task_change" && left[field] == "" {
      left = left.setting(field, to: .null)
    }
    left = answeredInTime(left)
    if isSigned, effect != .reads { left = left.setting("agent_id", to: .string(agent.name)) }
    var call = MCPCall(method: method, path: segments, isBelowSwarm: !path.hasPrefix("/"))
    call.wait = MCPTool.wait(of: name, left)
    if method == "GET" || method == "DELETE" {
      for field in left.fields {
        call.query[field.name.string] = field.value.stringValue ?? JSONWriter.text(field.value)
      }
    } else {
      call.body = .object(left)
    }
    return MCPPlan(calls: calls + [call], budget: budget, field: field)
  }

  /// What news may take of an answer; the rest is for what its agent has reserved.
  static func newsBytes(of bytes: Int) -> Int { max(byteRange.lowerBound, bytes - bytes / 8) }

  private func checked(_ given: StateValue) throws(WireError) -> WireObject {
    // Of what such a vote needs a tool takes nothing, and would say so field by field.
    if name == "propose", given["algorithm"] == "byzantine" {
      throw WireError(
        JSONPointer.root.appending("algorithm"),
        "must be quorum or weighted; 'moai-flow propose --algorithm byzantine' opens a vote that is signed")
    }
    let fields = try WireObject(given, at: .root, allowing: Set(arguments.map(\.name)).union(["max_bytes"]))
    for argument in arguments where argument.isRequired { _ = try fields.required(argument.name.string) }
    if name == "release", LeaseToken(try fields.text("token").string) == nil {
      throw WireError(
        JSONPointer.root.appending("token"), "must be the token that reserve gave; reservations_list shows yours")
    }
    for name in ["writes", "on_approval"] {
      for (index, write) in (fields.optional(name)?.arrayValue ?? []).enumerated()
      where write["delete"] == true && write["if_revision"] == nil {
        throw WireError(
          JSONPointer.root.appending(name).appending(index),
          "a write that deletes a value must have the if_revision that you have read")
      }
    }
    return fields
  }

  /// The path, and of the arguments only what does not stand in it.
  private func segments(
    _ fields: WireObject, as agent: AgentID, _ left: inout StateObject
  ) throws(WireError) -> [String] {
    var segments: [String] = []
    for segment in path.split(separator: "/") {
      guard segment.hasPrefix("{") else {
        segments.append(String(segment))
        continue
      }
      let name = String(segment.dropFirst().dropLast())
      switch name {
      case "agent": segments.append(agent.description)
      case "task":
        guard let token = LeaseToken(try fields.text("token").string) else {
          throw WireError(JSONPointer.root.appending("token"), "must be the token of a lease; task_claim gives one")
        }
        segments.append(token.task.description)
      default:
        let text = try fields.text(name).string
        guard 1...512 ~= text.utf8.count else {
          throw WireError(JSONPointer.root.appending(name), "must have 1 to 512 bytes, not \(text.utf8.count)")
        }
        segments.append(text)
        left = left.removing(UTF8String(name))
      }
    }
    return segments
  }

  /// Where a call takes nothing and only looks: at one task, or into the mailbox.
  private func look(_ given: StateObject, as agent: AgentID, _ bytes: Int) throws(WireError) -> MCPPlan? {
    var call: MCPCall
    var plan = MCPPlan(calls: [], budget: MCPBudget(bytes: bytes))
    if name == "task_list", let task = given["task"] {
      call = MCPCall(method: "GET", path: ["tasks", task.stringValue ?? ""])
      guard given.fields.count == 1, !(task.stringValue ?? "").isEmpty else {
        throw WireError(JSONPointer.root.appending("task"), "must be the id of one task, and the only argument")
      }
      plan.wrapping = "tasks"
      plan.budget.list = List(field: "tasks", rest: .after("id"))
    } else if name == "read_inbox", let shown = given["show"]?.stringValue {
      if let other = given.fields.first(where: { !["show", "after"].contains($0.name) }) {
        throw WireError(
          JSONPointer.root.appending(other.name.string), "cannot be combined with show, which takes no messages")
      }
      call = MCPCall(method: "GET", path: ["agents", agent.description, "inbox"])
      call.query = ["dead": shown == "dead" ? "true" : "false"]
      if let after = given["after"]?.stringValue { call.query["after"] = after }
      plan.budget.list = List(field: "messages", rest: .after("id"))
    } else {
      return nil
    }
    plan.calls = [call]
    return plan
  }
}
