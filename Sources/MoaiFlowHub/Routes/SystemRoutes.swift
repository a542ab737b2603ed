import HTTPTypes
import MoaiCRDT
import MoaiFlow

extension Route {
  static let systemRoutes: [Route] = [
    Route(
      .get, "/healthz", "Check that the hub process is alive", needs: .none,
      answers: [.text("status").required, .text("id").required, .text("version").required]
    ) { _, hub in
      .json(["status": "ok", "id": StateValue(hub.id), "version": StateValue(Release.version)])
    },
    Route(
      .get, "/readyz", "Check that the hub has started and is current", needs: .none,
      answers: [
        .text("status").required, .text("durability").required, .text("durability_reason"), .number("lag").required,
        .number("streams").required,
        .list("swarms", [.text("swarm").required, .text("epoch").required, .revision]).required,
        .texts("failed").required, .record("settings", HubSettings.described),
        .record("writes_fail", [.text("code").required, .text("detail").required, .text("since").required]),
      ]
    ) { request, hub in
      guard hub.isReady else {
        var problem = Problem(.serviceUnavailable, "not_ready", "journals are being replayed")
        problem.retryAfter = 1
        throw problem
      }
      guard await hub.isServing() else {
        var problem = Problem(SwarmError.notCurrent)
        if let trouble = hub.swarms.storage.trouble { problem.members = [("writes_fail", trouble.json)] }
        throw problem
      }
      var swarms: [StateValue] = []
      let (working, failed) = await hub.swarms.report()
      for status in working.map(\.status) where request.caller.sees(status.name) {
        swarms.append([
          "swarm": .string(status.name.name), "epoch": StateValue(status.epoch.description),
          "revision": .int(status.revision),
        ])
      }
      let trouble = hub.swarms.storage.trouble
      var fields = WireFields()
      // It still answers what is asked, so it is no 503: that would keep readers away, too.
      fields.add("status", trouble == nil && failed.isEmpty ? "ready" : "degraded")
      switch hub.swarms.durability {
      case .durable: fields.add("durability", "fsync")
      case .relaxed(let why):
        fields.add("durability", "relaxed")
        fields.add("durability_reason", text: why)
      }
      fields.add("lag", integer: 0)
      fields.add("streams", integer: hub.streams.count)
      fields.add("swarms", .array(swarms))
      fields.add("failed", .array(failed.filter(request.caller.sees).sorted().map { .string($0.name) }))
      fields.add("settings", hub.swarms.settings.json)
      fields.add("writes_fail", trouble?.json)
      return .json(fields.json)
    },
    Route(
      .get, "/metrics", "Get metrics in Prometheus format", needs: .read,
      answers: ResponseSchema(types: ["text/plain"])
    ) { request, hub in
      HubResponse(body: .text(try await hub.metrics(for: request.caller), type: PrometheusText.contentType))
    },
    Route(
      .get, "/openapi.json", "Get this API's OpenAPI 3.1 description", needs: .none,
      answers: [.text("openapi").required, .object("info"), .object("paths").required, .object("components")]
    ) { _, _ in .json(OpenAPI.document) },
  ]
}
