import HTTPTypes
import MoaiCRDT
import MoaiFlow

extension Route {
  private static let inbox = "\(swarm)/agents/{agent}/inbox"

  /// How long a receive may wait at most, in milliseconds.
  private static let longestWait: Int64 = 60_000

  static let messageRoutes: [Route] = [
    Route(
      .post, "\(swarm)/messages", "Send a message to an agent, or to all that are registered", needs: .write,
      takes: OutgoingMessage.form.asked + [.author],
      answers: ResponseSchema(
        statuses: [201], fields: [.text("id").required, .number("recipients").required, .revision])
    ) {
      request, hub in
      let body = try request.object()
      let author = try request.author(in: body)
      let message = try OutgoingMessage.form.read(body)
      let swarm = try await hub.swarm(of: request)
      let (outcome, revision) = try await Problem.naming([message], at: .root) {
        try await swarm.perform(.send([message]), as: author, of: request)
      }
      guard case .sent(let ids, let recipients) = outcome, let id = ids.first else { throw Problem.mismatch }
      return .json(
        ["id": StateValue(id.description), "recipients": .int(Int64(recipients)), "revision": .int(revision)],
        status: .created)
    },
    Route(
      .get, inbox, "List the messages in a mailbox without receiving them", needs: .read,
      query: HubRequest.freshness.union(["limit", "after", "dead"]),
      answers: ResponseSchema(fields: MessagePage.form.answered)
    ) { request, hub in
      let agent = try request.agent()
      _ = try request.author(as: agent)
      let query = Query.mail(
        agent, dead: try request.query.flag("dead") ?? false, after: try request.query.message("after"),
        limit: try request.query.limit())
      guard case .mail(let page) = try await hub.answer(query, of: hub.swarm(of: request), to: request) else {
        throw Problem.mismatch
      }
      return .json(page.json)
    },
    Route(
      .post, "\(inbox)/receive", "Receive messages; can wait if the mailbox is empty", needs: .write,
      takes: [
        .number("max"), .number("wait_ms"), .number("visibility_ms"), .text("reply_to"), .author,
      ], answers: [.list("messages", Message.form.answered).required]
    ) {
      request, hub in
      let author = try request.author(as: try request.agent())
      let body = try request.optionalObject()
      _ = try request.agent(in: body)
      let limit = try body.integer("max", in: 1...100, default: 10)
      let wait = try body.integer("wait_ms", in: 0...longestWait, default: 0)
      let visibility = try body.integer("visibility_ms", in: MessageCommand.visibilityRange, default: 30_000)
      let replyTo = try body.optionalMessage("reply_to")
      let receive = MessageCommand.receive(limit: Int(limit), visibilityMilliseconds: visibility, replyTo: replyTo)
      let command = try request.command(.message(receive), by: author, hasForm: false)
      let swarm = try await hub.swarm(of: request)
      let messages = try await request.waiting(upTo: .milliseconds(wait), in: swarm.name, of: hub) {
        try await swarm.run(.receive(command, timeout: .milliseconds(wait), clock: .continuous))
      }
      return .json(["messages": .array(messages.map(\.json))])
    },
    Route(
      .post, "\(inbox)/ack", "Acknowledge and remove messages", needs: .write,
      takes: [.list("ids", of: ["type": "string"]).required, .author], answers: [.number("acknowledged").required]
    ) { request, hub in
      let author = try request.author(as: try request.agent())
      let body = try request.object()
      _ = try request.agent(in: body)
      guard let elements = try body.elements("ids", atMost: ListLimit.acknowledgements) else {
        throw Problem.invalid("/ids", "the field is missing")
      }
      var ids: [MessageID] = []
      for (value, place) in elements {
        guard let id = MessageID(try WireObject.text(value, place).string) else {
          throw WireError(place, "must be the id of a message")
        }
        ids.append(id)
      }
      let swarm = try await hub.swarm(of: request)
      guard case (.acknowledged(let count), _) = try await swarm.perform(.acknowledge(ids), as: author, of: request)
      else { throw Problem.mismatch }
      return .json(["acknowledged": .int(Int64(count))])
    },
  ]
}

extension Problem {
  /// A refusal that is about a recipient names the field that does.
  static func naming<Result>(
    _ messages: [OutgoingMessage], at place: JSONPointer, _ body: () async throws -> Result
  ) async throws -> Result {
    do { return try await body() } catch var problem as Problem where problem.recipient != nil {
      if let index = messages.firstIndex(where: { $0.recipient == problem.recipient.map { .agent($0) } }) {
        problem.field = (place.isRoot ? place : place.appending(String(index))).appending("to").text
      }
      throw problem
    }
  }
}

extension QueryItems {
  fileprivate func message(_ name: String) throws(Problem) -> MessageID? {
    guard let text = self[name] else { return nil }
    guard let id = MessageID(text) else { throw .invalid("/\(name)", "must be the id of a message") }
    return id
  }
}

extension Swarm {
  fileprivate func perform(
    _ command: MessageCommand, as author: Author, of request: HubRequest
  ) async throws -> (MessageOutcome, Revision) {
    let outcome = try await perform(
      try request.command(.message(command), by: author))
    switch outcome.result {
    case .message(let result): return (result, outcome.revision)
    case .refused(let refusal): throw Problem(refusal)
    default: throw Problem.mismatch
    }
  }
}
