import HTTPTypes
import MoaiCRDT
import MoaiFlow

/// The dashboard's files. The EmbedDashboard plugin generates `texts` from the `Page` folder.
enum PageFile {
  struct Content: Sendable {
    let text: String
    let type: String
    let tag: String

    init(_ text: String, type: String) {
      self.text = text
      self.type = "\(type); charset=utf-8"
      var hash = StableHash()
      hash.combine(bytes: Array(text.utf8))
      tag = "\"\(Epoch(hash.finalize()))\""
    }
  }

  static let index = Content(texts["index.html", default: ""], type: "text/html")

  /// The scripts and style sheets, by file name.
  static let all: [String: Content] = texts.reduce(into: [:]) { all, file in
    if file.key.hasSuffix(".js") { all[file.key] = Content(file.value, type: "text/javascript") }
    if file.key.hasSuffix(".css") { all[file.key] = Content(file.value, type: "text/css") }
  }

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
      answers: ResponseSchema(statuses: [200, 304], types: ["text/html"], isTagged: true)
    ) { _, _ in PageFile.response(PageFile.index) },
    Route(
      .get, "/page/{file}", "Get a static file of the dashboard", needs: .none,
      answers: ResponseSchema(statuses: [200, 304], types: ["text/javascript", "text/css"], isTagged: true)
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
    ) { request, hub in
      var response = HubResponse.json(session(of: request.caller, hub).json)
      if PageSession.hasUnsafeCookie(request.headers) {
        response.headers[.setCookie] = PageSession.setCookie(nil, isEncrypted: request.isEncrypted)
      }
      return response
    },
    Route(
      .post, "/v1/session", "Sign in to the dashboard; send the cookie and the secret in Moai-Page from then on",
      needs: .none, takes: [.text("token").required],
      answers: [
        .flag("needs_token").required, .text("role", of: roles), .text("agent_id"), .text("swarm"), .text("project"),
        .text("secret"),
      ]
    ) { request, hub in
      let token = try request.object().text("token").string
      guard TokenSecret(token[...]) != nil || SignedToken.resembles(token[...]), !token.contains(" ") else {
        throw Problem.invalid("/token", "must be a token: moai_…, or a JWT")
      }
      let caller = try await hub.access.caller(of: [.authorization: "Bearer \(token)"], now: hub.now())
      if case .anybody = caller {
        if let refusal = request.client.peer.refusal { throw refusal }
        return .json(session(of: caller, hub).json)
      }
      let parts = try PageSession(token: token)
      var fields = session(of: caller, hub)
      fields.add("secret", text: parts.secret)
      var response = HubResponse.json(fields.json)
      response.headers[.setCookie] = PageSession.setCookie(parts.key, isEncrypted: request.isEncrypted)
      response.headers[.cacheControl] = "no-store"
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

  private static func session(of caller: Caller, _ hub: HubContext) -> WireFields {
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
    return fields
  }
}

extension HubRequest {
  /// Whether the page was asked for by HTTPS, which ends at a proxy.
  fileprivate var isEncrypted: Bool { headers[.origin]?.lowercased().hasPrefix("https://") ?? false }
}
