import MoaiCRDT
package import MoaiFlow

/// What a model cannot know, or forgets, is looked up for it (decision 0018).
extension MCPServer {
  func completed(_ arguments: StateValue, for tool: MCPTool) async -> StateValue {
    guard case .object(let fields) = arguments else { return arguments }
    switch tool.name {
    case "state_set": return .object(await protecting(fields))
    case "read_inbox" where fields["show"] == nil: return .object(await takingWhatFits(fields))
    case "task_complete": return await each("writes", of: fields) { await protecting($0) }
    // What is written one day needs conditions of its own.
    case "propose": return await each("on_approval", of: fields) { await typed($0, known($0)) }
    default: return arguments
    }
  }

  /// Rewrites the file arguments of a tool call to the names that the guard checks.
  ///
  /// - Parameter naming: nil if this server does not know the project's folder.
  package static func named(_ fields: StateObject, at place: JSONPointer, _ naming: Naming?) throws(WireError)
    -> StateObject
  {
    func names(_ file: StateValue, at place: JSONPointer, isPattern: Bool) throws(WireError) -> [StateValue] {
      guard let path = file.stringValue else { return [file] }
      guard let naming else { return [isPattern ? file : StateValue(String(path.trimmingPrefix("./")))] }
      do { return try naming(path, isPattern).map { StateValue($0) } } catch { throw WireError(place, "\(error)") }
    }
    var fields = fields
    if let file = fields["file"] {
      fields = fields.setting("file", to: try names(file, at: place.appending("file"), isPattern: false)[0])
    }
    for list in ["files", "tasks"] {
      guard let elements = fields[UTF8String(list)]?.arrayValue else { continue }
      var named: [StateValue] = []
      for (index, element) in elements.enumerated() {
        let place = place.appending(list).appending(index)
        // The request is refused for its length later, so do not spend time on its paths.
        if list == "files", elements.count > 1_000 {
          named.append(element)
        } else if case .object(let task) = element {
          named.append(.object(try MCPServer.named(task, at: place, naming)))
        } else {
          named += try names(element, at: place, isPattern: true)
        }
      }
      fields = fields.setting(UTF8String(list), to: .array(named))
    }
    return fields
  }

  private func each(
    _ name: UTF8String, of arguments: StateObject, _ complete: (StateObject) async -> StateObject
  ) async -> StateValue {
    guard let writes = arguments[name]?.arrayValue else { return .object(arguments) }
    var completed: [StateValue] = []
    for write in writes {
      guard case .object(let fields) = write, fields["value"] != nil else {
        completed.append(write)
        continue
      }
      completed.append(.object(await complete(fields)))
    }
    return .object(arguments.setting(name, to: .array(completed)))
  }

  /// What a list says of a write's key; nil: there is none.
  func known(_ write: StateObject) async -> StateValue? {
    guard let key = write["state_key"]?.stringValue else { return nil }
    let call = MCPCall(method: "GET", path: ["state"], query: ["prefix": key, "limit": "1"])
    guard case .success(let page) = await exchange(call), let first = page["keys"]?.arrayValue?.first else {
      return nil
    }
    return first["state_key"]?.stringValue == key ? first : nil
  }

  /// A new object is a map.
  private func typed(_ write: StateObject, _ known: StateValue?) -> StateObject {
    guard known == nil, write["crdt_type"] == nil, write["value"]?.objectValue != nil else { return write }
    return write.setting("crdt_type", to: "map")
  }

  /// Who gives a base relies on keeping what others did since. Counters, sets, and maps in their fields see to that. Anything else is
  /// written only if nobody has changed it.
  private func protecting(_ write: StateObject) async -> StateObject {
    let known = await known(write)
    let typed = typed(write, known)
    guard write["if_revision"] == nil, let base = write["base"], let key = write["state_key"] else { return typed }
    let unchanged = write.removing("base").setting("if_revision", to: base)
    guard let known else {
      return await lastChange(of: key, since: base)?["deleted"] == true ? unchanged : typed
    }
    guard let revision = known["revision"]?.intValue,
      let seen = MCPTool.integer(base) ?? base.stringValue.flatMap({ Cursor($0)?.revision })
    else { return write }
    switch known["crdt_type"] {
    case "register":
      // The hub looks at the base, too: whether it is of this epoch, and not in the future.
      return revision <= seen ? write.setting("if_revision", to: .int(revision)) : unchanged
    case "map" where revision > seen:
      return await changesWhatOthersChanged(write, key, since: base) ? unchanged : write
    default: return write
    }
  }

  /// Whether a new value of a map differs from the one that was read in a field that others have changed since, in another way.
  private func changesWhatOthersChanged(_ write: StateObject, _ key: StateValue, since base: StateValue) async -> Bool {
    func value(at revision: StateValue?) async -> StateObject? {
      let query = revision.map { ["at": $0.stringValue ?? JSONWriter.text($0)] } ?? [:]
      let call = MCPCall(method: "GET", path: ["state", key.stringValue ?? ""], query: query)
      guard case .success(let reading) = await exchange(call) else { return nil }
      return reading["value"]?.objectValue
    }
    guard let new = write["value"]?.objectValue, let read = await value(at: base), let now = await value(at: nil) else {
      return false
    }
    return Set((new.fields + read.fields).map(\.name)).contains { name in
      new[name] != read[name] && now[name] != read[name] && new[name] != now[name]
    }
  }

  /// Mail that is taken is hidden for a while, so no more is taken than the answer has room for.
  private func takingWhatFits(_ arguments: StateObject) async -> StateObject {
    let bytes = Int(arguments["max_bytes"]?.intValue ?? Int64(MCPTool.defaultBytes))
    let call = MCPCall(method: "GET", path: ["agents", agent.description, "inbox"], query: ["limit": "100"])
    guard case .success(let page) = await exchange(call) else { return arguments }
    let read = Set(arguments["ack"]?.arrayValue ?? [])
    let waiting = (page["messages"]?.arrayValue ?? []).filter { message in
      message["hidden_until"] == nil && !read.contains(message["id"] ?? .null)
    }
    var left = bytes * 3 / 4
    let fitting = waiting.prefix { message in
      left -= message.encodedSize
      return left >= 0
    }
    // Of what is still to come nobody knows how long it is.
    let room = waiting.isEmpty ? bytes / MCPBudget.takenBytes : max(1, fitting.count)
    return arguments.setting("max", to: .int(min(arguments["max"]?.intValue ?? 10, Int64(room))))
  }

  /// Who has forgotten what it holds finds nothing to do, while others wait for it.
  func remindingOfTasks(_ answer: StateObject) async -> StateObject {
    let call = MCPCall(method: "GET", path: ["agents", agent.description])
    let taken = Set((answer["tasks"]?.arrayValue ?? []).compactMap { $0["lease"]?["token"] })
    guard case .success(let status) = await exchange(call) else { return answer }
    let held = (status["leases"]?.arrayValue ?? []).filter { !taken.contains($0["token"] ?? .null) }
    return held.isEmpty ? answer : answer.setting("you_hold", to: .array(held))
  }

  /// Who begins anew does not know what it has reserved, and others wait for it.
  ///
  /// - Parameter bytes: what there is room for. More would take the place of news.
  func remindingOfReservations(_ answer: StateObject, in bytes: Int) async -> StateObject {
    let call = MCPCall(method: "GET", path: ["reservations"], query: ["limit": "1000"])
    guard case .success(let page) = await exchange(call) else { return answer }
    // The files of a task come and go with it.
    let held = (page["reservations"]?.arrayValue ?? [])
      .filter { $0["agent_id"] == .string(agent.name) && $0["lease"] != $0["token"] }.map(MCPServer.outline)
    var left = bytes - 60
    let shown = held.filter { reservation in
      let size = reservation.encodedSize + 1
      guard size <= left else { return false }
      left -= size
      return true
    }
    guard !held.isEmpty, bytes > 60 else { return answer }
    let reminded = answer.setting("you_reserved", to: .array(shown))
    let more = held.count - shown.count
    return more == 0 ? reminded : reminded.setting("more_in_reservations_list", to: .int(Int64(more)))
  }

  /// What tells one reservation from another, and gives it back.
  private static func outline(of reservation: StateValue) -> StateValue {
    var fields = WireFields()
    for name in ["token", "files", "names"] as [UTF8String] where reservation[name.string]?.arrayValue?.isEmpty != true
    {
      fields.add(name, reservation[name.string])
    }
    return fields.json
  }

  /// Another agent's whole value that a write may replace whose writer does not say what it has read. The hub counts it as seen.
  func unseen(by arguments: StateValue, for tool: MCPTool) async -> (author: String, revision: Int64)? {
    guard tool.name == "state_set", case .object(let write) = arguments, write["base"] == nil,
      write["if_revision"] == nil, let known = await known(write), known["crdt_type"] == "register",
      let author = known["agent_id"]?.stringValue, author != agent.description,
      let revision = known["revision"]?.intValue
    else { return nil }
    return (author, revision)
  }

  /// Who is busy with one thing does not hear of another: each answer says in numbers what waits for its caller.
  func noticing(_ answer: StateObject, of tool: MCPTool) async -> StateObject {
    // These two say it themselves.
    guard !["catch_up", "read_inbox", "wait"].contains(tool.name) else { return answer }
    let call = MCPCall(method: "GET", path: ["agents", agent.description, "notice"])
    guard case .success(let notice) = await exchange(call) else { return answer }
    var waiting = WireFields()
    for name in ["messages", "votes"] {
      if let count = notice[UTF8String(name)]?.intValue, count > 0 { waiting.add(UTF8String(name), integer: count) }
    }
    guard case .object(let fields) = waiting.json, !fields.fields.isEmpty else { return answer }
    return answer.setting("waiting", to: .object(fields))
  }

  /// Who asks for what nobody can do, or somebody who is not there, may wait for ever.
  func warningOfWants(_ answer: StateObject) async -> StateObject {
    if let name = answer["assigned_to"]?.stringValue,
      case .failure(let problem) = await exchange(MCPCall(method: "GET", path: ["agents", name])),
      problem.code == "unknown_agent"
    {
      return answer.setting(
        "warning", to: "no agent that is here is called so, and no other will claim it; agents_list shows the names")
    }
    let wanted = Set(answer["required_capabilities"]?.arrayValue ?? [])
    guard !wanted.isEmpty,
      case .success(let page) = await exchange(MCPCall(method: "GET", path: ["agents"], query: ["limit": "1000"])),
      page["next"] == .null,
      let agents = page["agents"]?.arrayValue,
      !agents.contains(where: { wanted.isSubset(of: $0["capabilities"]?.arrayValue ?? []) })
    else { return answer }
    return answer.setting(
      "warning", to: "no agent that is here has all of required_capabilities, so no agent will claim it")
  }

  /// Whether more mail could be taken right now.
  func hasMail() async -> Bool {
    let call = MCPCall(method: "GET", path: ["agents", agent.description, "notice"])
    guard case .success(let notice) = await exchange(call) else { return false }
    return notice["messages"]?.intValue ?? 0 > 0
  }

  /// The task after the one that has just ended, without a call of its own.
  func takingNext(_ answer: StateObject) async -> StateObject {
    let body: StateValue = ["agent_id": .string(agent.name), "count": 1, "lease_ms": 600_000]
    guard case .success(let next) = await exchange(MCPCall(method: "POST", path: ["tasks", "claim"], body: body)) else {
      return answer
    }
    return answer.setting("next", to: .object(next))
  }

  /// Tasks with what tells them apart, and who is at them: `{id, title, state, agent_id?}`.
  static func lines(of answer: StateObject) -> StateObject {
    guard let tasks = answer["tasks"]?.arrayValue else { return answer }
    let lines = tasks.map { task -> StateValue in
      var line = WireFields()
      for name in ["id", "state"] as [UTF8String] { line.add(name, task[name.string]) }
      var specification = TaskSpecification(payload: task["payload"] ?? .null)
      specification.title = task["title"]?.stringValue
      line.add("title", text: specification.label)
      line.add("agent_id", task["lease"]?["agent_id"] ?? task["completed_by"])
      return line.json
    }
    return answer.setting("tasks", to: .array(lines))
  }

  /// What an agent has just written itself it need not read again.
  static func withoutEcho(_ answer: StateObject, of arguments: StateValue, _ tool: MCPTool) -> StateObject {
    // The others answer whole, as programs may expect it.
    guard MCPTool.needed.contains(tool.name), tool.effect != .reads else { return answer }
    let echoes = answer.fields.filter { MCPBudget.free.contains($0.name) && arguments[$0.name.string] == $0.value }
    return echoes.reduce(answer) { $0.removing($1.name) }
  }

  /// Another agent's token works in its hands only, and is a temptation in plain sight.
  func withoutTokens(_ answer: StateObject) -> StateObject {
    func bare(_ value: StateValue, of owner: StateValue?) -> StateValue {
      switch value {
      case .array(let elements): return .array(elements.map { bare($0, of: owner) })
      case .object(var object):
        let owner = object["agent_id"] ?? owner
        if object["token"] != nil, let owner, owner != .string(agent.name) { object = object.removing("token") }
        // What agents wrote themselves stays as it is.
        for field in object.fields where !MCPBudget.free.contains(field.name) {
          switch field.value {
          case .array, .object: object = object.setting(field.name, to: bare(field.value, of: owner))
          default: continue
          }
        }
        return .object(object)
      default: return value
      }
    }
    return bare(.object(answer), of: nil).objectValue ?? answer
  }

  /// Where a list of reservations goes on after each: its token says it, which not everybody is shown.
  static func places(in answer: StateObject) -> MCPTool.List {
    let places = (answer["reservations"]?.arrayValue ?? []).map { reservation -> StateValue in
      let token = reservation["token"]?.stringValue.flatMap { LeaseToken($0) }
      return token.map { StateValue($0.task.description) } ?? .null
    }
    return MCPTool.List(field: "reservations", rest: .at(places))
  }

  /// One field of a map, for which a model has more room than for the whole.
  func field(_ name: String, of answer: StateObject) -> Result<StateObject, MCPFailure> {
    guard let value = answer["value"]?.objectValue else {
      return .failure(MCPFailure(code: "type_mismatch", detail: "the value has no fields; leave field out"))
    }
    if let field = value[UTF8String(name)] { return .success(answer.setting("value", to: field)) }
    let names = value.fields.prefix(50).map(\.name.string).joined(separator: ", ")
    return .failure(MCPFailure(code: "unknown_key", detail: "the value has no field \(name); its fields are \(names)"))
  }
}
