import HTTPTypes
import MoaiCRDT
import MoaiFlow

// Lists of writes and checks, which `state_update`, `task_complete`, `propose` and `ask` all take in one form.
extension MCPToolCall {
  /// The most items of a list that get their diffs and votes. Each needs up to two more requests.
  private static let detailLimit = 20

  /// Writes several keys in one entry.
  mutating func updateKeys() async throws -> StateObject {
    try allowOnly(["writes", "lease"], because: "cannot be combined with writes; put it into one of the writes")
    var request = MCPBackend.Request(method: .post, path: ["batch"])
    request.derivedFrom = JSONWriter.bytes(.object(arguments)).stableHash
    try await prepareWrites()
    request.body = .object(arguments.setting("agent_id", to: .string(agent.name)))
    let response = try await backend.send(request)
    noteListedWrites(in: response)
    showDiffsOfListedWrites()
    return response.removing("repeated")
  }

  /// Makes the argument `writes` merge wherever it can, and protects the plain writes against lost updates.
  mutating func prepareWrites() async throws {
    let writes = (arguments["writes"]?.arrayValue ?? []).filter { $0["check"] == nil }
    let isRepeating = Set(writes.map { $0["state_key"] }).count < writes.count
    for case .object(let write) in writes { try await refuseUnseenLosses(of: write) }
    try await deriveWrites("writes") { call, write in
      // A request can write a key more than once only with plain writes.
      if !isRepeating || write["value"] == nil, let document = await call.documentWrite(write) { return document }
      return write["value"] == nil ? write : await call.protecting(write)
    }
  }

  /// The writes happen at approval, so the current revisions cannot protect them.
  mutating func propose() async throws -> StateObject {
    try await deriveWrites("on_approval") { call, write in
      if let document = await call.waitingDocumentWrite(write) { return document }
      return write["value"] == nil ? write : MCPToolCall.typed(write, await call.metadata(write))
    }
    return try await send()
  }

  /// Turns the writes in `on_answer` that have an edit, a base or a check into document writes.
  mutating func prepareAnswerChanges() async {
    guard var choices = arguments["on_answer"]?.objectValue else { return }
    for choice in choices.fields {
      guard let writes = choice.value.arrayValue else { continue }
      let converted = await converting(writes) { call, write in await call.waitingDocumentWrite(write) ?? write }
      choices = choices.setting(choice.name, to: .array(converted))
    }
    arguments = arguments.setting("on_answer", to: .object(choices))
  }

  /// Nil for a write without an edit or an opaque base, which stays a plain write.
  private func waitingDocumentWrite(_ write: StateObject) async -> StateObject? {
    let hasEdits = write["ops"]?.arrayValue?.contains(where: MCPToolCall.isEdit) == true
    return hasEdits || MCPToolCall.isBase(write["base"]) ? await documentWrite(write) : nil
  }

  /// Checks a list of writes, and transforms each.
  private mutating func deriveWrites(
    _ name: UTF8String, _ transform: (MCPToolCall, StateObject) async -> StateObject
  ) async throws {
    guard let writes = arguments[name]?.arrayValue else { return }
    let checked = MCPToolCall.wholeCheckedKeys(in: writes)
    for (index, write) in writes.enumerated() where write["delete"] == true {
      guard write["if_revision"] != nil || checked.contains(write["state_key"]) else {
        throw WireError(
          JSONPointer.root.appending(name.string).appending(index),
          "a delete needs if_revision; set it to the revision that state_get returned")
      }
    }
    derive(arguments.setting(name, to: .array(await converting(writes, transform))))
  }

  /// Checks stay as they are. A value for a checked key becomes a document write, which replaces only checked parts.
  private func converting(_ writes: [StateValue], _ transform: (MCPToolCall, StateObject) async -> StateObject) async
    -> [StateValue]
  {
    let checked = Set(writes.filter { $0["check"] != nil }.map { $0["state_key"] })
    var converted: [StateValue] = []
    for write in writes {
      guard let fields = write.objectValue, write["check"] == nil else {
        converted.append(write)
        continue
      }
      if let value = write["value"], write["base"] == nil, checked.contains(write["state_key"]) {
        converted.append(.object(fields.removing("value").setting("merge", to: value)))
      } else {
        converted.append(.object(await transform(self, fields)))
      }
    }
    return converted
  }

  private static func wholeCheckedKeys(in writes: [StateValue]) -> Set<StateValue?> {
    Set(writes.filter { $0["check"] != nil && $0["path"] ?? "" == "" }.map { $0["state_key"] })
  }

  // MARK: Listing

  func listProposals() async throws -> StateObject {
    try await listing("proposals") { proposal, id in
      var shown = proposal
      if let votes = await backend.get("proposals", id)?["votes"]?.arrayValue, !votes.isEmpty {
        let brief = votes.compactMap { $0.objectValue?.removing("revision").removing("signature") }
        shown = shown.setting("votes", to: .array(brief.map { .object($0) }))
      }
      guard proposal["decision"] == .some(.null), proposal["on_approval"] != [] else { return shown }
      return await addingChanges(to: shown, from: "proposals", id)
    }
  }

  func listQuestions() async throws -> StateObject {
    try await listing("questions") { question, id in
      question["on_answer"] == [:] ? question : await addingChanges(to: question, from: "questions", id)
    }
  }

  /// Adds details to the first open items, and then to the newest others.
  private func listing(_ name: UTF8String, _ detail: (StateObject, String) async -> StateObject) async throws
    -> StateObject
  {
    let page = try await send()
    guard var items = page[name]?.arrayValue else { return page }
    let open = items.indices.filter { items[$0]["decision"] == .some(.null) || items[$0]["state"] == "open" }
    let others = items.indices.reversed().filter { !open.contains($0) }
    for index in (open + others).prefix(MCPToolCall.detailLimit) {
      guard let item = items[index].objectValue, let id = item["id"]?.stringValue else { continue }
      items[index] = .object(await detail(item, id))
    }
    return page.setting(name, to: .array(items))
  }

  private func addingChanges(to item: StateObject, from resource: String, _ id: String) async -> StateObject {
    guard let changes = await backend.get(resource, id, "changes")?["changes"]?.arrayValue else { return item }
    return item.setting(
      "changes",
      to: .array(changes.compactMap { $0.objectValue.map { MCPToolCall.namingItems(in: $0.removing("hash")) } }))
  }

  /// Gives each step of a preview the path with IDs, which a model can also use in an edit.
  private static func namingItems(in preview: StateObject) -> StateValue {
    let keys = (preview["keys"]?.arrayValue ?? []).map { key in
      var key = key
      key["diff"] = .array(
        (key["diff"]?.arrayValue ?? []).map { step in
          guard let path = step["id_path"], let fields = step.objectValue else { return step }
          return .object(fields.removing("id_path").setting("path", to: path))
        })
      return key
    }
    return .object(preview.setting("keys", to: .array(keys)))
  }
}
