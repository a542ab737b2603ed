import HTTPTypes
import MoaiCRDT
package import MoaiFlow

/// Reads what `moai-flow run` has recorded. Its attempts are files on the hub's machine, and not part of the journal.
package protocol RunArchive: Sendable {
  /// Nil if no run is recorded.
  func latestReport(in swarm: StateReader) async throws -> StateValue?
  /// Newest first.
  func runs(of swarm: SwarmName, limit: Int) -> [StateValue]
  /// A run, a page of its transcript from a byte offset on, and the offset after that page. Nil if there is no such run.
  func run(_ id: String, of swarm: SwarmName, from offset: Int) -> (run: StateValue, entries: [StateValue], next: Int)?
}

// Transcripts contain source code and command output, so only admins may read them.
extension Route {
  static let runRoutes: [Route] = [
    Route(
      .get, "\(swarm)/runs", "List the latest attempts of agents on the hub's machine, newest first",
      needs: .administer,
      query: ["limit"], answers: [.list("runs", of: ["type": "object"]).required]
    ) { request, hub in
      let swarm = try await hub.swarm(of: request).name
      return .json(["runs": .array(hub.configuration.runs?.runs(of: swarm, limit: try request.query.limit()) ?? [])])
    },
    Route(
      .get, "\(swarm)/runs/{run}", "Read an attempt and a page of its transcript", needs: .administer,
      query: ["offset"],
      answers: [.object("run").required, .list("entries", of: ["type": "object"]).required, .number("next").required]
    ) { request, hub in
      let (id, swarm) = (try request.segment("run"), try await hub.swarm(of: request).name)
      let offset = try request.query.integer("offset", in: 0...1 << 30) ?? 0
      guard let page = hub.configuration.runs?.run(id, of: swarm, from: offset) else {
        throw Problem(.notFound, "not_found", "there is no attempt \(id.prefix(64)) on this hub's machine")
      }
      return .json(["run": page.run, "entries": .array(page.entries), "next": .int(Int64(page.next))])
    },
    Route(
      .get, "\(swarm)/run-report", "Read the report of the latest run", needs: .administer,
      answers: [.object("report").orNull.required]
    ) { request, hub in
      let state = try await hub.swarm(of: request).state
      do { return .json(["report": try await hub.configuration.runs?.latestReport(in: state) ?? .null]) } catch let
        error where !(error is SwarmError)
      {
        throw Problem(.notFound, "not_found", "\(error)")
      }
    },
  ]
}
