import HTTPTypes
import MoaiCRDT
package import MoaiFlow

/// Reads the runs that `moai-flow run` has recorded on the hub's machine. They are files, and not part of the journal.
package protocol RunArchive: Sendable {
  /// Newest first.
  func runs(of swarm: SwarmName, limit: Int) -> [StateValue]
  /// A run, a page of its transcript from a byte offset on, and the offset after that page. Nil if there is no such run.
  func run(_ id: String, of swarm: SwarmName, from offset: Int) -> (run: StateValue, entries: [StateValue], next: Int)?
}

// Transcripts contain source code and command output, so only admins may read them.
extension Route {
  static let runRoutes: [Route] = [
    Route(
      .get, "\(swarm)/runs", "List the latest runs of agents on the hub's machine, newest first", needs: .administer,
      query: ["limit"], answers: [.list("runs", of: ["type": "object"]).required]
    ) { request, hub in
      let swarm = try await hub.swarm(of: request).name
      return .json(["runs": .array(hub.configuration.runs?.runs(of: swarm, limit: try request.query.limit()) ?? [])])
    },
    Route(
      .get, "\(swarm)/runs/{run}", "Read a run and a page of its transcript", needs: .administer, query: ["offset"],
      answers: [.object("run").required, .list("entries", of: ["type": "object"]).required, .number("next").required]
    ) { request, hub in
      let (id, swarm) = (try request.segment("run"), try await hub.swarm(of: request).name)
      let offset = try request.query.integer("offset", in: 0...1 << 30) ?? 0
      guard let page = hub.configuration.runs?.run(id, of: swarm, from: offset) else {
        throw Problem(.notFound, "not_found", "there is no run \(id.prefix(64)) on this hub's machine")
      }
      return .json(["run": page.run, "entries": .array(page.entries), "next": .int(Int64(page.next))])
    },
  ]
}
