import HTTPTypes
import MoaiCRDT
import MoaiFlow

extension Route {
  private static let memory = "\(swarm)/memory"

  static let memoryRoutes: [Route] = [
    Route(
      .get, memory, "List the entry count and size of each namespace", needs: .read,
      answers: [.list("namespaces", MemoryStatistics.Namespace.answered).required, .next, .revision]
    ) { request, hub in
      .json(try await hub.swarm(of: request).memory.statistics().json)
    },
    Route(
      .get, "\(memory)/{namespace}", "List entries of a namespace", needs: .read, query: ["pattern", "limit", "after"],
      answers: [.list("entries", MemoryEntry.answered).required, .next, .revision]
    ) { request, hub in
      let page = try await hub.swarm(of: request).memory.list(
        try request.segment("namespace"), matching: request.query["pattern"] ?? "*", after: request.query["after"],
        limit: try request.query.limit())
      return .json(page.json)
    },
    Route(
      .delete, "\(memory)/{namespace}", "Delete every entry of a namespace", needs: .write, query: ["agent_id"],
      answers: [.number("deleted").required]
    ) {
      request, hub in
      let author = try request.authorInQuery()
      let swarm = try await hub.swarm(of: request)
      let namespace = try request.segment("namespace")
      let count =
        if let id = try request.commandID(of: author.agent) {
          try await swarm.clearMemory(namespace, as: author.agent, via: author.via, id: id)
        } else {
          try await swarm.join(as: author).memory.clear(namespace)
        }
      return .json(["deleted": .int(Int64(count))])
    },
    Route(
      .get, "\(memory)/{namespace}/{key}", "Retrieve an entry", needs: .read, query: [],
      answers: ResponseSchema(fields: MemoryEntry.answered)
    ) { request, hub in
      let (namespace, key) = (try request.segment("namespace"), try request.segment("key"))
      guard let entry = try await hub.swarm(of: request).memory.retrieve(key, from: namespace) else {
        throw Problem.unknownEntry(namespace, key)
      }
      return .json(entry.json)
    },
    Route(
      .put, "\(memory)/{namespace}/{key}", "Store an entry", needs: .write, query: ["persistent"],
      takes: [.anything("value").required, .author],
      answers: ResponseSchema(statuses: [200, 201], fields: MemoryEntry.answered)
    ) { request, hub in
      let body = try request.object()
      let author = try request.author(in: body)
      let member = try await hub.swarm(of: request).join(as: author)
      let (namespace, key) = (try request.segment("namespace"), try request.segment("key"))
      let value = try body.required("value")
      // A volatile entry does not pass the journal's limits.
      if try request.query.flag("persistent") == false,
        let refusal = hub.swarms.memory?.growthRefusal(dataBytes: { .max })
      {
        throw refusal
      }
      let (entry, isNew) = try await member.memory.storing(
        value, as: key, in: namespace, isPersistent: try request.query.flag("persistent") ?? true,
        id: try request.commandID(of: author.agent))
      // Of a repeat that history does not reach back to any more.
      let stored: StateValue = [
        "namespace": StateValue(namespace), "key": StateValue(key), "value": value, "persistent": true,
        "agent_id": .string(author.agent.name),
      ]
      return .json(entry?.json ?? stored, status: isNew ? .created : .ok)
    },
    Route(
      .delete, "\(memory)/{namespace}/{key}", "Delete an entry", needs: .write, query: ["agent_id"],
      answers: [.flag("deleted").required]
    ) { request, hub in
      let author = try request.authorInQuery()
      let (namespace, key) = (try request.segment("namespace"), try request.segment("key"))
      let member = try await hub.swarm(of: request).join(as: author)
      guard try await member.memory.delete(key, from: namespace, id: try request.commandID(of: author.agent)) else {
        throw Problem.unknownEntry(namespace, key)
      }
      return .json(["deleted": true])
    },
  ]
}

extension Problem {
  fileprivate static func unknownEntry(_ namespace: String, _ key: String) -> Problem {
    Problem(.notFound, "unknown_key", "there is no entry \(key) in \(namespace)")
  }
}
