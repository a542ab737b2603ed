import Dispatch
import HTTPTypes
import Logging
import MoaiFlow
import Synchronization

/// Tells who calls, by the token that a request carries.
///
/// Tokens are needed once their file is there. From then on a hub that cannot read it, or finds none, lets nobody in: a file that was
/// moved away for a moment must not open the hub to everybody.
final class AccessControl: Sendable {
  private enum Tokens {
    /// The hub's own account needs none, and ``LocalPeer`` keeps the others out.
    case notNeeded
    case needed([TokenID: AccessToken])
  }

  private struct Contents {
    var tokens = Tokens.needed([:])
    var stamp: FileStamp?
    /// Why nobody is let in, whatever he shows; nil: the tokens are known.
    var trouble: String?
    var rates = RequestRates()
  }

  private let file: TokenFile?
  /// Whether others than this machine reach the hub, so that it is never open.
  private let isExposed: Bool
  private let requestsPerSecond: Int
  private let logger: Logger
  private let contents = Mutex(Contents())
  let logins: LoginVerifier
  /// Changes wait for the file's lock and for the disk, so they stay off the threads that serve requests.
  private let changes = DispatchQueue(label: "moai-flow.tokens")

  /// - Throws: if the file cannot be read, or nothing protects an address that others reach.
  init(_ configuration: HubConfiguration, logger: Logger) throws(HubConfigurationError) {
    file = configuration.tokens
    isExposed = !configuration.isLoopback
    requestsPerSecond = configuration.requestsPerSecond
    self.logger = logger
    logins = LoginVerifier(file: file, logger: logger)
    let stamp = file?.stamp
    let read: Credentials?
    do { read = try file?.credentials() } catch { throw HubConfigurationError("\(error)") }
    guard !isExposed || read != nil else {
      let advice =
        file.map { "make one with 'moai-flow token create --role admin \($0.option)'" } ?? "specify a token file"
      throw HubConfigurationError(
        "other machines can reach \(configuration.host), but there is no token; \(advice), or listen on 127.0.0.1")
    }
    contents.withLock { contents in
      contents.stamp = stamp
      logins.trust(read?.issuers ?? [])
      contents.tokens = read.map { AccessControl.needed($0) } ?? .notNeeded
    }
    if let file, read == Credentials() {
      logger.warning(
        """
        the token file lists no tokens, so the hub rejects every caller; copy the original file over it, or run \
        'moai-flow token create --role admin \(file.option)'. To turn tokens off, delete the file and restart the hub
        """, metadata: ["file": "\(file.path)"])
    }
  }

  private static func needed(_ credentials: Credentials) -> Tokens {
    .needed(Dictionary(credentials.tokens.map { ($0.id, $0) }, uniquingKeysWith: { $1 }))
  }

  /// Whether the hub has no tokens, so that its own account may do everything.
  var isOpen: Bool {
    contents.withLock { contents in
      if case .notNeeded = contents.tokens { true } else { false }
    }
  }

  /// Who sends a request.
  ///
  /// - Throws: 401 for a token that is none, or no longer; 429 for one that asks too much.
  func caller(of headers: HTTPFields, now: Int64) async throws(Problem) -> Caller {
    let shown = headers.value(of: .authorization) ?? PageSession.authorization(in: headers)
    // Who shows a token to an open hub may have made its first one a moment ago.
    if isOpen, shown != nil { refresh() }
    if isOpen { return .anybody }
    guard let field = shown else { return .stranger }
    let parts = field.split(separator: " ")
    let text = parts.count == 2 && parts[0].lowercased() == "bearer" ? parts[1] : ""
    if !text.hasPrefix("moai_"), SignedToken.resembles(text) {
      let login = if let known = logins.cachedLogin(text) { known } else { try await newLogin(text, now: now) }
      try login.requireValid(at: now)
      try charge(.signed(login), now: now)
      return .signed(login)
    }
    guard let secret = TokenSecret(text) else {
      throw .unauthorized(
        field.lowercased().hasPrefix("bearer moai_")
          ? "the token is incomplete; copy all of it, or create a new one with 'moai-flow token create'"
          : "Authorization must have the form: Bearer moai_…")
    }
    guard let token = token(secret.id), secret.matches(token.hash) else {
      throw .unauthorized(contents.withLock { $0.trouble } ?? "there is no such token; it may have been revoked")
    }
    guard token.isValid(at: now) else { throw .unauthorized("the token has expired") }
    try charge(.bearer(token), now: now)
    return .bearer(token)
  }

  /// Counts a request of a token.
  ///
  /// - Throws: 429 if there were too many.
  func charge(_ caller: Caller, now: Int64) throws(Problem) {
    guard let token = caller.token else { return }
    let account: RequestRates.Account =
      if case .signed(let login) = caller { .signed(token.swarm, subject: login.subject) } else { .stored(token.id) }
    let perSecond = token.requestsPerSecond ?? requestsPerSecond
    guard let wait = contents.withLock({ $0.rates.take(from: account, perSecond: perSecond, now: now) }) else { return }
    var problem = Problem(.tooManyRequests, "rate_limited", "the token can make at most \(perSecond) requests a second")
    problem.retryAfter = wait
    throw problem
  }

  private func token(_ id: TokenID) -> AccessToken? {
    if let token = known(id) { return token }
    // It may have been made a moment ago.
    refresh()
    return known(id)
  }

  private func known(_ id: TokenID) -> AccessToken? {
    contents.withLock { contents in
      guard case .needed(let tokens) = contents.tokens else { return nil }
      return tokens[id]
    }
  }

  @inline(never)  // Keeps the caller's async frame small.
  private func newLogin(_ text: Substring, now: Int64) async throws(Problem) -> Login {
    // Its issuer may have been added or changed a moment ago.
    refresh()
    if let trouble = contents.withLock({ $0.trouble }) { throw .unauthorized(trouble) }
    return try await logins.login(text, now: now)
  }

  /// Reads the file again if it has changed.
  func refresh() {
    guard let file else { return }
    let stamp = file.stamp
    guard contents.withLock({ $0.stamp != stamp }) else { return }
    let tokens: Tokens
    var issuers: [TokenIssuer] = []
    var trouble: String?
    do {
      let read = try file.credentials()
      issuers = read?.issuers ?? []
      if read == nil, isExposed || !isOpen {
        logger.error(
          "the token file is missing; the hub rejects all callers until the file is restored or the hub is restarted",
          metadata: ["file": "\(file.path)"])
        tokens = .needed([:])
        trouble = "the hub's token file is missing; see the hub's log for details"
      } else {
        tokens = read.map { AccessControl.needed($0) } ?? .notNeeded
        logger.notice("tokens were read", metadata: ["file": "\(file.path)", "count": "\(read?.tokens.count ?? 0)"])
      }
    } catch {
      logger.error("cannot read the tokens; the hub rejects all callers", metadata: ["error": "\(error)"])
      tokens = .needed([:])
      trouble = "the hub cannot read its tokens; see the hub's log for the cause"
    }
    contents.withLock { contents in
      contents.stamp = stamp
      contents.trouble = trouble
      contents.tokens = tokens
      logins.trust(issuers)
    }
  }

  /// Whether a stream that a caller opened may go on.
  func streamAccess(_ caller: Caller, now: Int64) -> StreamAccess {
    switch (caller, contents.withLock { $0.tokens }) {
    case (.anybody, .notNeeded), (.bearer, .notNeeded): .continues
    case (.anybody, .needed), (.stranger, _): .ends(.revoked)
    // A stored token that expires also counts as revoked.
    case (.bearer(let token), .needed(let tokens)):
      tokens[token.id] != nil && token.isValid(at: now) ? .continues : .ends(.revoked)
    case (.signed(let login), _) where !login.rights.isValid(at: now): .ends(.expired)
    case (.signed(let login), _): login.isTrusted ? .continues : .ends(.revoked)
    }
  }

  /// Every token, by id; nil: none are needed.
  var tokens: [AccessToken]? {
    refresh()
    return contents.withLock { contents in
      guard case .needed(let tokens) = contents.tokens else { return nil }
      return tokens.values.sorted { $0.id < $1.id }
    }
  }

  func create(
    _ grant: TokenGrant, now: Int64, noteByteLimit: Int?
  ) async throws(Problem) -> (token: AccessToken, secret: TokenSecret) {
    try await changing { try $0.create(grant, now: now, noteByteLimit: noteByteLimit) }
  }

  func revoke(_ id: TokenID) async throws(Problem) -> Bool {
    try await changing { try $0.revoke(id) }
  }

  func revokeTokens(of swarm: SwarmName, except kept: TokenID?) async throws(Problem) -> [TokenID] {
    file == nil ? [] : try await changing { try $0.revokeTokens(of: swarm, except: kept) }
  }

  private func changing<Value: Sendable>(
    _ body: @escaping @Sendable (TokenFile) throws -> Value
  ) async throws(Problem) -> Value {
    guard let file else { throw Problem(.conflict, "no_tokens", "this hub was started without a token file") }
    do {
      return try await withCheckedThrowingContinuation { continuation in
        changes.async {
          let result = Result { try body(file) }
          self.refresh()
          continuation.resume(with: result)
        }
      }
    } catch {
      throw Problem(.serviceUnavailable, "engine_failed", "\(error)")
    }
  }
}
