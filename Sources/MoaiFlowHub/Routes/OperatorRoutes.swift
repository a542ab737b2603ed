import HTTPTypes
import MoaiCRDT
import MoaiFlow

extension Route {
  static let operatorRoutes: [Route] = [
    Route(
      .post, "/v1/backup", "Download a backup of all swarms as one file", needs: .administer,
      answers: ResponseSchema(types: ["application/vnd.sqlite3"])
    ) { request, hub in
      try request.caller.require(nil as SwarmName?)
      return try await BackupFile.make(hub)
    },
    Route(
      .post, "\(swarm)/trim", "Delete a swarm's history, and keep its current values", needs: .administer,
      answers: ResponseSchema(fields: TrimReport.form.answered)
    ) { request, hub in
      .json(TrimReport.form.json(of: try await hub.swarm(of: request).trim()))
    },
    Route(
      .post, "\(swarm)/skip", "Skip an unreadable journal entry; its changes are lost", needs: .administer,
      takes: [.number("revision").required, .text("reason"), .flag("dry_run"), .flag("even_if_intact")],
      answers: ResponseSchema(fields: SkippedLoss.answered)
    ) { request, hub in
      let body = try request.object()
      let revision = try body.integer("revision")
      guard revision > 0 else {
        throw Problem.invalid("/revision", "must be at least 1, the revision of the first entry")
      }
      let evenIfIntact = try body.flag("even_if_intact")
      let name = try request.swarmInPath()
      if try body.flag("dry_run") {
        let loss = try await hub.swarms.loss(of: revision, of: name, evenIfIntact: evenIfIntact)
        return .json(loss.json(swarm: name, isSkipped: false))
      }
      let reason = try body.text("reason").string
      guard !reason.isEmpty else {
        throw Problem.invalid("/reason", "cannot be empty, because it is recorded in the journal")
      }
      let loss = try await hub.swarms.skip(revision, of: name, because: reason, evenIfIntact: evenIfIntact)
      return .json(loss.json(swarm: name, isSkipped: true))
    },
  ]
}
