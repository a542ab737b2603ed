import HTTPTypes
import MoaiCRDT
import MoaiFlow

/// The page on which people see a swarm: files that stand in the program.
enum PageFile {
  struct Content: Sendable {
    let text: String
    let type: String
    let tag: String

    init(_ bytes: [UInt8], _ type: String) {
      text = String(decoding: bytes, as: UTF8.self)
      self.type = type
      var hash = StableHash()
      hash.combine(bytes: bytes)
      tag = "\"\(Epoch(hash.finalize()))\""
    }
  }

  static let index = Content(PackageResources.index_html, "text/html; charset=utf-8")

  private static let script = "text/javascript; charset=utf-8"
  static let all: [String: Content] = [
    "style.css": Content(PackageResources.style_css, "text/css; charset=utf-8"),
    "account.js": Content(PackageResources.account_js, script),
    "activity.js": Content(PackageResources.activity_js, script),
    "agent-card.js": Content(PackageResources.agent_card_js, script),
    "agent-view.js": Content(PackageResources.agent_view_js, script),
    "api.js": Content(PackageResources.api_js, script),
    "app.js": Content(PackageResources.app_js, script),
    "attention.js": Content(PackageResources.attention_js, script),
    "banner.js": Content(PackageResources.banner_js, script),
    "components.js": Content(PackageResources.components_js, script),
    "conflicts-view.js": Content(PackageResources.conflicts_view_js, script),
    "dependency-picker.js": Content(PackageResources.dependency_picker_js, script),
    "dialog.js": Content(PackageResources.dialog_js, script),
    "diff.js": Content(PackageResources.diff_js, script),
    "dom.js": Content(PackageResources.dom_js, script),
    "format.js": Content(PackageResources.format_js, script),
    "graph-layout.js": Content(PackageResources.graph_layout_js, script),
    "graph.js": Content(PackageResources.graph_js, script),
    "history-view.js": Content(PackageResources.history_view_js, script),
    "hub-view.js": Content(PackageResources.hub_view_js, script),
    "icons.js": Content(PackageResources.icons_js, script),
    "inbox.js": Content(PackageResources.inbox_js, script),
    "key-view.js": Content(PackageResources.key_view_js, script),
    "links.js": Content(PackageResources.links_js, script),
    "log-controls.js": Content(PackageResources.log_controls_js, script),
    "log-entries.js": Content(PackageResources.log_entries_js, script),
    "log.js": Content(PackageResources.log_js, script),
    "markdown-inline.js": Content(PackageResources.markdown_inline_js, script),
    "markdown.js": Content(PackageResources.markdown_js, script),
    "messages-view.js": Content(PackageResources.messages_view_js, script),
    "navigation.js": Content(PackageResources.navigation_js, script),
    "notifications.js": Content(PackageResources.notifications_js, script),
    "overview-view.js": Content(PackageResources.overview_view_js, script),
    "pan-zoom.js": Content(PackageResources.pan_zoom_js, script),
    "patch.js": Content(PackageResources.patch_js, script),
    "preserve.js": Content(PackageResources.preserve_js, script),
    "proposal-view.js": Content(PackageResources.proposal_view_js, script),
    "questions.js": Content(PackageResources.questions_js, script),
    "records.js": Content(PackageResources.records_js, script),
    "renderer.js": Content(PackageResources.renderer_js, script),
    "reservations.js": Content(PackageResources.reservations_js, script),
    "rewind.js": Content(PackageResources.rewind_js, script),
    "run-actions.js": Content(PackageResources.run_actions_js, script),
    "run-view.js": Content(PackageResources.run_view_js, script),
    "runs-view.js": Content(PackageResources.runs_view_js, script),
    "runs.js": Content(PackageResources.runs_js, script),
    "search-view.js": Content(PackageResources.search_view_js, script),
    "shortcuts.js": Content(PackageResources.shortcuts_js, script),
    "state-view.js": Content(PackageResources.state_view_js, script),
    "task-actions.js": Content(PackageResources.task_actions_js, script),
    "task-filters.js": Content(PackageResources.task_filters_js, script),
    "task-form.js": Content(PackageResources.task_form_js, script),
    "task-labels.js": Content(PackageResources.task_labels_js, script),
    "task-timeline.js": Content(PackageResources.task_timeline_js, script),
    "task-view.js": Content(PackageResources.task_view_js, script),
    "tasks-view.js": Content(PackageResources.tasks_view_js, script),
    "ticker.js": Content(PackageResources.ticker_js, script),
    "topology.js": Content(PackageResources.topology_js, script),
    "transcript.js": Content(PackageResources.transcript_js, script),
    "types.js": Content(PackageResources.types_js, script),
    "value-editor.js": Content(PackageResources.value_editor_js, script),
    "views.js": Content(PackageResources.views_js, script),
    "votes-view.js": Content(PackageResources.votes_view_js, script),
    "writes.js": Content(PackageResources.writes_js, script),
  ]

  /// Only its own files run, only its own hub is asked, and no other page shows it in a frame.
  private static let policy = """
    default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; base-uri 'none'; \
    form-action 'none'; frame-ancestors 'none'
    """

  static func response(_ content: Content) -> HubResponse {
    var response = HubResponse(body: .text(content.text, type: content.type))
    response.headers[.eTag] = content.tag
    for (name, value) in [
      ("Content-Security-Policy", policy), ("X-Content-Type-Options", "nosniff"), ("Referrer-Policy", "no-referrer"),
    ] {
      if let name = HTTPField.Name(name) { response.headers[name] = value }
    }
    return response
  }
}

extension Route {
  static let pageRoutes: [Route] = [
    Route(
      .get, "/", "Get the dashboard", needs: .none, query: ["swarm"],
      answers: ResponseSchema(types: ["text/html"], isTagged: true)
    ) { _, _ in PageFile.response(PageFile.index) },
    Route(
      .get, "/page/{file}", "Get a static file of the dashboard", needs: .none,
      answers: ResponseSchema(types: ["text/javascript", "text/css"], isTagged: true)
    ) { request, _ in
      let name = try request.segment("file")
      guard let file = PageFile.all[name] else {
        throw Problem(.notFound, "not_found", "the dashboard has no file \(name.prefix(64))")
      }
      return PageFile.response(file)
    },
    Route(
      .get, "/v1/session", "Check whether the dashboard needs a token, and who is signed in", needs: .none,
      answers: [
        .flag("needs_token").required, .text("role", of: roles), .text("agent_id"), .text("swarm"), .text("project"),
      ]
    ) { request, hub in .json(session(of: request.caller, hub)) },
    Route(
      .post, "/v1/session", "Sign in to the dashboard; the token is stored in an HttpOnly cookie", needs: .none,
      takes: [.text("token").required],
      answers: [
        .flag("needs_token").required, .text("role", of: roles), .text("agent_id"), .text("swarm"), .text("project"),
      ]
    ) { request, hub in
      guard let secret = TokenSecret(Substring(try request.object().text("token").string)) else {
        throw Problem.invalid("/token", "must be a token: moai_…")
      }
      let caller = try hub.access.caller(of: [.authorization: "Bearer \(secret.text)"], now: hub.now())
      var response = HubResponse.json(session(of: caller, hub))
      response.headers[.setCookie] = PageSession.setCookie(secret, isEncrypted: request.isEncrypted)
      return response
    },
    Route(
      .delete, "/v1/session", "Sign out of the dashboard", needs: .none, answers: [.flag("needs_token").required]
    ) { request, _ in
      var response = HubResponse.json(["needs_token": true])
      response.headers[.setCookie] = PageSession.setCookie(nil, isEncrypted: request.isEncrypted)
      return response
    },
  ]

  private static let roles = Role.allCases.map(\.rawValue)

  private static func session(of caller: Caller, _ hub: HubContext) -> StateValue {
    var fields = WireFields()
    if case .anybody = caller { fields.add("needs_token", false) } else { fields.add("needs_token", true) }
    if (try? caller.require(.read)) != nil {
      fields.add("project", hub.configuration.projectName.map { StateValue($0) })
    }
    if let token = caller.token {
      fields.add("role", text: token.role.rawValue)
      fields.add("agent_id", token.agent.map { .string($0.name) })
      fields.add("swarm", token.swarm.map { .string($0.name) })
    }
    return fields.json
  }
}

extension HubRequest {
  /// Whether the page was asked for by HTTPS, which ends at a proxy.
  fileprivate var isEncrypted: Bool { headers[.origin]?.lowercased().hasPrefix("https://") ?? false }
}
