import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// Questions of agents to people, in an embedded swarm (rules §9.11, §9.12).
@Suite struct QuestionTests {
  private let bench: SwarmBench
  private let swarm: Swarm
  private let ann: SwarmMember
  private let kim: SwarmMember

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open()
    ann = try await swarm.join(as: "ann")
    kim = try await swarm.join(as: "kim")
    try await ann.presence.register(.init(heartbeatInterval: 600_000))
  }

  private func refusal(_ work: () async throws -> Void) async -> QuestionRefusal? {
    guard case .refused(.question(let refusal))? = await swarmError(work) else { return nil }
    return refusal
  }

  private func write(_ value: StateValue) throws -> WriteRequest {
    WriteRequest(try StateKey("logs"), .operations([.assign(value)]))
  }

  @Test(
    "§9.11 a person's answer wakes who waits for it, and writes what it allows in the same entry, in the asker's name")
  func answered() async throws {
    let question = Question("May I delete the logs?", choices: ["yes", "no"])
    let (desk, writes) = (ann.questions, ["yes": [try write("deleted")]])
    let waiting = Task { try await desk.ask(question, onAnswer: writes, waiting: .seconds(600)) }
    var asked: QuestionStatus?
    try await eventually {
      asked = try await swarm.questions.list(open: true).questions.first
      return asked != nil
    }
    let id = try #require(asked?.id)
    #expect(asked?.onAnswer["yes"]?.arrayValue?.count == 1)
    let answered = try await kim.questions.answer(id, "yes")
    #expect(answered.state == .answered && answered.end?.answer == "yes" && answered.end?.person == kim.agent)
    #expect(answered.end?.isApplied == true)
    #expect(try await waiting.value == answered)
    let logs = try await swarm.state.read("logs")
    #expect(logs?.value == "deleted" && logs?.agent == ann.agent && logs?.revision == answered.revision)
    #expect(await refusal { _ = try await kim.questions.answer(id, "no") } == .over(id))
  }

  @Test("§9.11 neither who asked nor another agent answers for a person, and no other person for the one who is meant")
  func people() async throws {
    let bob = try await swarm.join(as: "bob")
    try await bob.presence.register()
    let id = try await ann.questions.ask(Question("Which one?", person: try AgentID("kim"))).id
    for member in [ann, bob, try await swarm.join(as: "lee")] {
      #expect(await refusal { _ = try await member.questions.answer(id, "that") } == .notAsked(id, member.agent))
    }
    #expect(await refusal { _ = try await bob.questions.withdraw(id) } == .notAsker(id, bob.agent))
    _ = try await kim.questions.answer(id, "that")
    let choice = try await ann.questions.ask(Question("So?", choices: ["a"])).id
    #expect(await refusal { _ = try await kim.questions.answer(choice, "b") } == .noSuchChoice(choice))
    // Who registers, for instance to vote, and is a person says so.
    try await kim.presence.register(.init(capabilities: ["person"]))
    _ = try await kim.questions.answer(choice, "a")
  }

  @Test("§9.11 a question is for nobody who can never answer it")
  func nobody() async throws {
    let bob = try await swarm.join(as: "bob")
    try await bob.presence.register()
    for person in [ann.agent, bob.agent] {
      let error = await #expect(throws: SwarmError.self) {
        try await ann.questions.ask(Question("Which one?", person: person))
      }
      guard case .invalid("/person", _)? = error else {
        Issue.record("\(String(describing: error))")
        continue
      }
    }
    try await bob.presence.register(.init(capabilities: ["person"]))
    _ = try await ann.questions.ask(Question("Which one?", person: bob.agent))
  }

  @Test("§9.12 an answer that does not come in time is the default, with what that writes, or none; the asker is told")
  func expired() async throws {
    let timeout = Duration.seconds(10)
    _ = try await ann.questions.ask(
      Question("Go on?", choices: ["yes", "no"], timeout: timeout, fallback: "no"),
      onAnswer: ["no": [try write("kept")]]
    )
    let second = try await ann.questions.ask(Question("How?", timeout: timeout))
    let cursor = try await ann.presence.concerns().cursor
    bench.time.now += 10_000
    #expect(await refusal { _ = try await kim.questions.answer(second.id, "so") } == .over(second.id))
    try await swarm.tickIfDue(now: bench.time.now)
    let ended = try await swarm.questions.list(open: false).questions
    #expect(ended.map(\.state) == [.expired, .expired] && ended.map { $0.end?.answer } == ["no", nil])
    #expect(try await swarm.state.read("logs")?.value == "kept")
    #expect(try await ann.presence.concerns(since: cursor).kinds.contains(.answer))
    let items = try await ann.presence.catchUp().items.filter { $0.kind == .answer }
    #expect(items.map { $0.content["answer"] } == ["no", nil])
  }

  @Test("what an answer wanted to write and may not leaves the answer as it is, with the reason")
  func refusedWrite() async throws {
    try await kim.state.increment("logs")
    let asked = try await ann.questions.ask(Question("?", choices: ["yes"]), onAnswer: ["yes": [try write("x")]])
    let end = try await kim.questions.answer(asked.id, "yes").end
    #expect(end?.answer == "yes" && end?.isApplied == false && end?.reason != nil)
  }

  @Test("§1.2 an answer writes nothing of a choice that only looks like it")
  func alike() async throws {
    let question = Question("?", choices: ["\u{E9}", "e\u{301}"])
    let asked = try await ann.questions.ask(question, onAnswer: ["\u{E9}": [try write(1)]])
    #expect(try await kim.questions.answer(asked.id, "e\u{301}").end?.isApplied == nil)
    #expect(try await swarm.value("logs") == nil)
  }

  @Test("a replay and a checkpoint hold the same questions; one asked again under its id is one")
  func survives() async throws {
    let id = CommandID(high: 3, low: 3)
    let question = Question("?", choices: ["yes", "no"], role: "lead")
    let first = try await ann.questions.ask(question, onAnswer: ["no": [try write(1)]], id: id)
    #expect(try await ann.questions.ask(question, onAnswer: ["no": [try write(1)]], id: id) == first)
    let gone = try await ann.questions.ask(Question("never mind"))
    _ = try await ann.questions.withdraw(gone.id)
    try await swarm.saveCheckpoint()
    _ = try await ann.questions.ask(Question("another"))
    let again = try await bench.open()
    #expect(await again.fingerprint == swarm.fingerprint)
    #expect(try await again.questions.list().questions == swarm.questions.list().questions)
    #expect(try await again.questions.list(open: true).questions.first == first)
  }

  @Test("what nobody may ask names the field")
  func limits() async throws {
    func field(_ question: Question, _ writes: [String: [WriteRequest]] = [:]) async -> String? {
      guard
        case .invalid(let field, _)? = await swarmError({ _ = try await ann.questions.ask(question, onAnswer: writes) })
      else { return nil }
      return field
    }
    #expect(await field(Question("")) == "/question")
    #expect(await field(Question("?", choices: ["a", "a"])) == "/choices/1")
    #expect(await field(Question("?", choices: ["a"], fallback: "b")) == "/default")
    #expect(await field(Question("?", timeout: .milliseconds(1))) == "/timeout_ms")
    #expect(await field(Question("?", choices: ["a"]), ["b": [try! write(1)]]) == "/on_answer/b")
  }

  @Test("§6.2 what an answer wrote stays when somebody else's writes are rewound")
  func rewound() async throws {
    let start = try await swarm.status().revision
    let question = Question("May I?", choices: ["yes", "no"])
    let id = try await ann.questions.ask(question, onAnswer: ["yes": [try write("B")]]).id
    let bob = try await swarm.join(as: "bob")
    try await bob.state.set("logs", to: "A")
    _ = try await kim.questions.answer(id, "yes")
    _ = try await swarm.rewind(
      RewindRequest(.agent(bob.agent, since: .revision(start))), as: kim.agent, via: nil, id: nil, dryRun: false)
    #expect(try await swarm.value("logs") == "B")
  }
}
