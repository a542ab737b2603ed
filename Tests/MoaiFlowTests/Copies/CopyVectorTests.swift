import Foundation
import MoaiCRDT
import Testing

@testable import MoaiFlow

/// Runs the cases of `Tests/CopyVectors`, which the Python and TypeScript clients run too.
@Suite struct CopyVectorTests {
  private static func load(_ name: String) throws -> StateValue {
    let file = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "../../CopyVectors/\(name).json")
    return try JSONParser().parse(Array(try Data(contentsOf: file)))
  }

  @Test func patchesApplyExactly() throws {
    let cases = try Self.load("patches")
    for item in try #require(cases["diffs"]?.arrayValue) + #require(cases["applies"]?.arrayValue) {
      #expect(try steps(item["patch"]).applied(to: item["old"]) == item["new"], "\(item)")
      #expect(try DocumentPatch.steps(from: item["old"], to: item["new"]).applied(to: item["old"]) == item["new"])
      let found = DocumentPatch.textSteps(from: item["old"], to: item["new"]) { _ in true }
      #expect(try found.applied(to: item["old"]) == item["new"], "\(item)")
    }
    for item in try #require(cases["misfits"]?.arrayValue) {
      #expect(throws: (any Error).self, "\(item)") { try steps(item["patch"]).applied(to: item["old"]) }
    }
  }

  @Test func textsHaveTheSameStepsInEveryClient() throws {
    for item in try #require(try Self.load("patches")["diffs"]?.arrayValue) {
      let expected = try steps(item["patch"])
      guard expected.allSatisfy({ $0.offset != nil }) else { continue }
      let policy = try CopyPolicy.form.read(json: ["value_bytes": 1, "texts": item["texts"] ?? []])
      let found = DocumentPatch.textSteps(from: item["old"], to: item["new"], isTyped: policy.isTyped)
      #expect(found == expected, "\(item)")
    }
  }

  @Test func programsSeeWholeLines() throws {
    for item in try #require(try Self.load("patches")["whole_lines"]?.arrayValue) {
      #expect(try steps(item["patch"]).inWholeLines(on: item["old"]) == steps(item["whole_lines"]), "\(item)")
    }
  }

  @Test func stepsMovePastEachOther() throws {
    for item in try #require(try Self.load("patches")["moves"]?.arrayValue) {
      let pair = try steps(.array([item["local"], item["foreign"]].compactMap(\.self)))
      switch pair[0].moved(past: pair[1]) {
      case .collision(let withRemoval): #expect(item["collision"] == (withRemoval ? "removal" : "other"), "\(item)")
      case .moved(let local, let foreign):
        let expected = try steps(
          .array([item["moved_local"], item["moved_foreign"]].compactMap(\.self).filter { !$0.isNull }))
        #expect((foreign.isEmpty ? [local] : [local, foreign]) == expected, "\(item)")
      }
    }
  }

  /// A Swift edit is one call, so its drafts cannot overlap.
  @Test("§5.9 a copy follows the protocol's scripts")
  func scripts() throws {
    let scripts = try #require(try Self.load("copies")["scripts"]?.arrayValue).filter {
      $0["overlapping_drafts"] != true
    }
    #expect(scripts.count > 40)
    for script in scripts {
      var run = ScriptRun(kind: script["kind"]?.stringValue.flatMap(CRDTType.init))
      for step in try #require(script["steps"]?.arrayValue) {
        try run.play(step, "\(script["name"] ?? .null): \(step)")
      }
    }
  }
}

private func steps(_ json: StateValue?) throws -> [DocumentChange] {
  try JSONForm.list(DocumentChange.stepForm.form).read(json ?? [], .root)
}

private struct ScriptRun {
  private var state: CopyState
  private var requests: [CommandID: StateValue] = [:]

  init(kind: CRDTType?) { state = CopyState(id: ReplicaID(1), key: try! StateKey("key"), type: kind) }

  mutating func play(_ step: StateValue, _ name: Comment) throws {
    var effects: StateValue = [:]
    switch step["do"]?.stringValue {
    case "connect":
      state.disconnect()
      var entry = CopyOpening.form.json(of: state.opening)
      entry["copy_id"] = .none
      entry["state_key"] = .none
      #expect(entry == step["entry"], name)
    case "update": try update(try #require(step["event"]), &effects)
    case "sync":
      let request = CommandID(hashing: step["request_id"]?.stringValue ?? "")
      requests[request] = step["request_id"]
      state.takeSync(request)
    case "edit":
      do { try edit(to: step["value"] ?? .null, exact: try step["step"].flatMap { try steps([$0]).first }) } catch {
        effects["too_large"] = true
      }
    case "append":
      try state.append(step["text"]?.stringValue ?? "", to: step["path"]?.stringValue ?? "", startsRun: false)
    case "wait": state.advance(to: state.value.now + (step["ms"]?.intValue ?? 0))
    case "flush": _ = state.beginFlush()
    case "send":
      state.advance(to: state.value.now + 20)
      try expect(state.nextRequest(at: 0), toBe: step["request"] ?? .null, name)
    case "response": state.take(try CopyReceipt.form.read(json: try #require(step["body"])))
    default: fail(step, &effects)
    }
    let confirmed = state.takeConfirmations().compactMap { requests[$0] }
    if !confirmed.isEmpty { effects["confirms"] = .array(confirmed) }
    if !state.takeFinishedFlushes().isEmpty { effects["flushed"] = true }
    for field in ["confirms", "flushed", "reconnects", "too_large"] { #expect(effects[field] == step[field], name) }
    #expect((effects["fails"] == .none) == (step["fails"] == .none), name)
    #expect(effects["lost"]?.intValue.map(Int.init) == step["lost"]?.arrayValue?.count, name)
    #expect(effects["rejected"]?.arrayValue ?? [] == step["rejected"]?.arrayValue?.compactMap { $0["n"] } ?? [], name)
    if let expected = step["shown"] { #expect(shown() == normalized(expected), name) }
  }

  private mutating func update(_ event: StateValue, _ effects: inout StateValue) throws {
    var event = event
    event["copies"] = []
    // Swift reads a merge conflict only with these fields, which the hub always sends.
    event["rejection"]?["conflicts"] = []
    event["rejection"]?["conflict_count"] = 0
    guard case .update(let update)? = try CopyEvent(name: "update", data: event) else { return }
    if !update.lost.isEmpty { effects["lost"] = StateValue(update.lost.count) }
    do { effects["rejected"] = .array(try state.take(update).map { .int(Int64($0.number)) }) } catch {
      if case .misfit = error { effects["reconnects"] = true } else { effects["fails"] = true }
    }
  }

  private mutating func fail(_ step: StateValue, _ effects: inout StateValue) {
    let error: SwarmError =
      switch (step["code"]?.stringValue, step["status"]?.intValue ?? 503) {
      case ("unknown_copy", _): .refused(.copy(.unknown(state.id)))
      case ("stale_base", _): .refused(.copy(.staleBase(state.id)))
      case (_, 400), (_, 413), (_, 422): .invalid(field: "", "unreadable")
      case (_, 429), (_, 500...): .unreachable("no response")
      default: .denied("forbidden")
      }
    switch state.fail(with: error) {
    case .resend, .retryLater: break
    case .reconnect: effects["reconnects"] = true
    case .stop: effects["fails"] = true
    case .rejected(let edit, _): effects["rejected"] = [.int(Int64(edit.number))]
    }
  }

  private mutating func edit(to value: StateValue, exact: DocumentChange?) throws {
    func edit<Value: SynchronizedValue>(as _: Value.Type) throws {
      try state.edit(Value(stored: value).operations(since: Value(stored: state.shown())), at: 0)
    }
    switch state.value.type {
    case nil: try state.edit(to: value, exact: exact)
    case .counter: try edit(as: Int.self)
    case .set: try edit(as: Set<StateValue>.self)
    case .map: try edit(as: [UTF8String: StateValue].self)
    case .register: try edit(as: StateValue.self)
    }
  }

  private mutating func shown() -> StateValue {
    state.shown() ?? [.counter: 0, .set: [], .map: [:]][state.value.type] ?? .null
  }

  /// A Swift set has no order.
  private func normalized(_ value: StateValue) -> StateValue {
    state.value.type == .set ? .array(Set(value.arrayValue ?? []).sorted()) : value
  }

  /// Swift finds patches with the hub's own diff, so requests are compared by the values that they lead to.
  private func expect(_ request: CopyEdits?, toBe json: StateValue, _ name: Comment) throws {
    guard let request, !json.isNull else { return #expect((request == nil) == json.isNull, name) }
    let expected = try CopyEdits(fields: try WireObject(answer: json, at: .root))
    #expect(request.base == expected.base && request.edits.map(\.number) == expected.edits.map(\.number), name)
    #expect(try meaning(of: request) == meaning(of: expected), name)
  }

  private func meaning(of request: CopyEdits) throws -> [StateValue?] {
    var value = request.base == nil ? .none : state.value.confirmed
    return try request.edits.flatMap { edit -> [StateValue?] in
      switch edit.content {
      case .operations(let operations, let base, _):
        return [.array(operations.map(\.json).sorted()), StateValue(base.description)]
      case .patch(let patch):
        let seen = try patch.from.applied(to: value)
        value = try patch.steps.applied(to: seen)
        let marks = [patch.steps.contains(where: \.continuesRun), patch.steps.contains(where: \.isContested)]
        return [seen, value, .bool(patch.followsRejected), .array(marks.map(StateValue.bool)), patch.rules.json]
      }
    }
  }
}
