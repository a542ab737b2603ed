import AsyncHTTPClient
import Foundation
import MoaiCRDT
import MoaiFlow
import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization

/// Gets requests to a hub and answers back, over lost connections and restarts.
final class HubTransport: Sendable {
  /// Connections to the hub at once: each stream keeps one for itself.
  private static let connections = 1_024

  let options: HubClientOptions
  private struct Place {
    var url: String
    /// By which the hub knows itself; nil: whoever answers there is meant.
    var hub: String?
  }

  private let place: Mutex<Place>
  /// Hubs that serve one swarm together; the next is asked where one does not answer.
  private let bases: [String]
  /// Whose hub is looked for where it does not answer.
  private let folder: String?
  private let token: String?
  /// For requests, each of which has its own deadline.
  private let requests: HTTPClient
  /// For streams, which have none, and are dead when nothing comes; and for what is sent once only. Each takes a connection of its
  /// own, because one that was kept may have been closed at the other end a moment ago.
  private let streams: HTTPClient
  private let sent = Atomic(0)
  private let received = Atomic(0)

  init(bases: [String], token: String?, options: HubClientOptions, folder: (path: String, hub: String)?) {
    self.bases = bases
    place = Mutex(Place(url: bases[0], hub: folder?.hub))
    self.folder = folder?.path
    self.token = token
    self.options = options
    requests = HubTransport.client(silence: nil)
    streams = HubTransport.client(silence: options.silence)
  }

  deinit {
    requests.shutdown { _ in }
    streams.shutdown { _ in }
  }

  private static func client(silence: Duration?) -> HTTPClient {
    var configuration = HTTPClient.Configuration(
      timeout: .init(connect: .seconds(5), read: silence?.amount), decompression: .disabled)
    configuration.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = connections
    configuration.connectionPool.retryConnectionEstablishment = false
    if silence != nil { configuration.connectionPool.idleTimeout = .zero }
    configuration.redirectConfiguration = .disallow
    configuration.httpVersion = .http1Only
    return HTTPClient(eventLoopGroup: HTTPClient.defaultEventLoopGroup, configuration: configuration)
  }

  private var base: String { place.withLock { $0.url } }

  /// Goes on at another hub where `failed` did not answer: at `next`, or at that which serves the folder by now.
  ///
  /// - Parameter next: nil: the one behind it in the list.
  private func relocate(from failed: String, to next: String? = nil) async {
    let next = next ?? FailoverPolicy.others(than: failed, of: bases).first ?? failed
    place.withLock { if $0.url == failed { $0.url = next } }
    guard let folder, let found = await HubClient.place(in: folder) else { return }
    place.withLock { $0 = Place(url: found.url, hub: found.hub) }
  }

  var traffic: HubTraffic {
    HubTraffic(sent: sent.load(ordering: .relaxed), received: received.load(ordering: .relaxed))
  }

  func newID() -> CommandID { .random() }

  /// Asks something that changes nothing.
  @inline(never)  // Tools/async-frames
  func read(_ call: HubCall) async throws(SwarmError) -> HubSuccess {
    try await perform(call, headers: []).get()
  }

  /// Asks for one key or replica; nil: there is none.
  @inline(never)  // Tools/async-frames
  func find(_ call: HubCall) async throws(SwarmError) -> HubSuccess? {
    switch try await perform(call, headers: []) {
    case .success(let answer): return answer
    case .failure(let problem) where problem.isAbsence: return nil
    case .failure(let problem): throw problem.error
    }
  }

  /// Asks for something that is done once, however often it is sent: under the id.
  @inline(never)  // Tools/async-frames
  func write(_ call: HubCall, id: CommandID) async throws(SwarmError) -> HubSuccess {
    try await perform(call, headers: [("Idempotency-Key", id.description)]).get()
  }

  /// Asks for something once: the caller looks himself whether it was done, if the answer is lost. Where a hub surely did nothing, the next
  /// one is asked.
  func once(_ call: HubCall) async throws(SwarmError) -> HubSuccess {
    var asked: Set<String> = []
    while true {
      let place = base
      asked.insert(place)
      let failure: SwarmError
      switch await attempt(call, [], by: streams) {
      case .reply(.answer(let answer)): return answer
      case .reply(.problem(let problem)) where problem.code == "shutting_down": failure = problem.error
      case .reply(.problem(let problem)): throw problem.error
      case .reply(.stranger(let error)): throw error
      case .reply(.away(let why, _)), .lost(let why), .cut(let why): throw .outcomeUnknown(why)
      case .unreached(let why): failure = .unreachable(why)
      }
      await relocate(from: place)
      guard !asked.contains(base) else { throw failure }
    }
  }

  /// Writes an answer that is a file, as it comes.
  func download(_ call: HubCall, to file: FileHandle) async throws {
    // The hub says nothing before its copy is complete.
    let client = HubTransport.client(silence: max(options.silence, .seconds(600)))
    defer { client.shutdown { _ in } }
    var asked: Set<String> = []
    let body: HTTPClientResponse.Body
    while true {
      asked.insert(base)
      do throws(SwarmError) {
        body = try await open(call, [], of: "application/vnd.sqlite3", by: client)
        break
      } catch {
        // It goes on at the next hub, if there is one.
        guard case .unreachable = error, !asked.contains(base) else { throw error }
      }
    }
    for try await part in body { try file.write(contentsOf: Data(part.readableBytesView)) }
  }

  /// - Throws: when every hub has failed once, and the patience is over, or the calling task is cancelled: `.outcomeUnknown` if any attempt may
  ///   have done what was asked for.
  func perform(
    _ call: HubCall, headers: [(String, String)]
  ) async throws(SwarmError) -> Result<HubSuccess, HubProblem> {
    var turns = FailoverPolicy(bases, options)
    var wasCut = false
    /// Why an attempt may have done what was asked for; nil: none may.
    var doubt: String?
    while true {
      if Task.isCancelled { throw call.cancelled(after: doubt) }
      let failure: SwarmError
      var pause: Duration?
      var isOwnWord = false
      let asked = base
      switch await attempt(call, headers, by: requests) {
      case .reply(.answer(let answer)): return .success(answer)
      case .reply(.problem(let problem)) where problem.isPassing:
        failure = problem.error
        (pause, isOwnWord) = (problem.retryAfter, true)
      case .reply(.problem(var problem)):
        if doubt != nil, problem.isOfThisAttempt { throw problem.error.after(doubt) }
        problem.isOfRepetition = doubt != nil
        return .failure(problem)
      case .reply(.stranger(let error)): throw error.after(doubt)
      case .reply(.away(let why, let retryAfter)):
        failure = call.unanswered(why)
        pause = retryAfter
      case .cut(let why) where !wasCut:
        // A connection that was kept may have been closed while nobody used it, which is no failure.
        wasCut = true
        doubt = doubt ?? call.unanswered(why).doubt
        continue
      case .lost(let why), .cut(let why): failure = call.unanswered(why)
      case .unreached(let why): failure = .unreachable(why)
      }
      doubt = doubt ?? failure.doubt
      if Task.isCancelled { continue }
      guard let next = turns.next(after: asked, pause: pause, isOwnWord: isOwnWord, now: .now) else {
        throw failure.afterTrying(for: options.patience).after(doubt)
      }
      do { try await Task.sleep(until: next.time, clock: .continuous) } catch { continue }
      await relocate(from: asked, to: next.hub)
    }
  }

  /// What a hub answers to a request that is meant for another one.
  private static let misdirected = "misdirected"

  private enum Attempt {
    case reply(HubReply)
    /// The hub may have got the request.
    case lost(String)
    /// The same: the connection ended before anything came back.
    case cut(String)
    case unreached(String)
  }

  private func attempt(_ call: HubCall, _ headers: [(String, String)], by client: HTTPClient) async -> Attempt {
    var request = request(call, headers)
    if let body = call.body {
      request.headers.add(name: "Content-Type", value: "application/json")
      let bytes = JSONWriter.bytes(body)
      sent.wrappingAdd(bytes.count, ordering: .relaxed)
      request.body = .bytes(ByteBuffer(bytes: bytes))
    }
    do {
      let limit = (options.timeout + call.wait).amount
      let response = try await client.execute(request, timeout: limit)
      let body = try await collect(response.body)
      received.wrappingAdd(body.readableBytes, ordering: .relaxed)
      let reply = HubReply(response.hubHead, body, at: base, call)
      if case .problem(let problem) = reply, problem.code == HubTransport.misdirected {
        return .unreached("another hub listens at \(base)")
      }
      return .reply(reply)
    } catch  where Task.isCancelled {
      return .lost("the calling task was cancelled before \(base) had answered")
    } catch let error as HTTPClientError where error == .remoteConnectionClosed {
      return .cut("\(base) closed the connection")
    } catch let error as ChannelError where [.ioOnClosedChannel, .alreadyClosed, .eof].contains(error) {
      // It was closed in the moment in which the request was written.
      return .cut("\(base) closed the connection")
    } catch let error as HTTPClientError where error == .connectTimeout {
      return .unreached("no server answers at \(base)")
    } catch let error as NIOConnectionError {
      return .unreached(
        "\(base) cannot be reached: \(error.connectionErrors.first.map { "\($0.error)" } ?? error.host)")
    } catch let error as IOError where [ECONNREFUSED, EHOSTUNREACH, ENETUNREACH].contains(error.errnoCode) {
      return .unreached("\(base) cannot be reached: \(String(cString: strerror(error.errnoCode)))")
    } catch let error as IOError {
      return .cut("the connection to \(base) broke: \(error)")
    } catch  where error.isDistrust {
      return .unreached(
        "\(HubTransport.distrust) \(base): its authority must be among the system's, and its name this one")
    } catch {
      return .lost("\(base) did not answer: \(error)")
    }
  }

  fileprivate static let distrust = "this machine does not trust the certificate of"

  /// Keeps a second between two requests that wait for the same thing: some hubs, or what stands before them, answer at once that it has not
  /// come.
  func rest(after begun: ContinuousClock.Instant, until end: ContinuousClock.Instant) async {
    try? await Task.sleep(until: min(begun + .seconds(1), end), clock: .continuous)
  }

  /// All of an answer's body. A large one may take longer than an attempt, as long as it goes on coming: a line on which nothing comes for
  /// that time is dead.
  private func collect(_ body: HTTPClientResponse.Body) async throws -> ByteBuffer {
    let watch = ReadTimeout()
    let reading = Task {
      try await body.map { part in
        watch.notePart()
        return part
      }.collect(upTo: HubReply.answerBytes)
    }
    watch.begin(limit: options.timeout.amount) { reading.cancel() }
    defer { watch.end() }
    do {
      return try await withTaskCancellationHandler {
        try await reading.value
      } onCancel: {
        reading.cancel()
      }
    } catch is CancellationError where !Task.isCancelled {
      throw HTTPClientError.readTimeout
    }
  }

  private func request(_ call: HubCall, _ headers: [(String, String)]) -> HTTPClientRequest {
    let place = place.withLock { $0 }
    var request = HTTPClientRequest(url: place.url + call.target)
    if let hub = place.hub { request.headers.add(name: "Moai-Hub", value: hub) }
    request.method = HTTPMethod(rawValue: call.method.rawValue)
    if let token { request.headers.add(name: "Authorization", value: "Bearer \(token)") }
    for (name, value) in headers { request.headers.add(name: name, value: value) }
    return request
  }

  // MARK: Streams

  /// Opens a stream of events, once.
  ///
  /// - Throws: `.unreachable` and other passing errors after which it may be tried again; what will not pass otherwise.
  func open(_ call: HubCall, lastEventID: String?) async throws(SwarmError) -> HTTPClientResponse.Body {
    var headers = [("Accept", "text/event-stream")]
    if let lastEventID { headers.append(("Last-Event-ID", lastEventID)) }
    return try await open(call, headers, of: "text/event-stream", by: streams)
  }

  /// Opens an answer of a type that is read as it comes. Where none comes, the next hub is asked the next time.
  private func open(
    _ call: HubCall, _ headers: [(String, String)], of type: String, by client: HTTPClient
  ) async throws(SwarmError) -> HTTPClientResponse.Body {
    let asked = base
    do {
      let response = try await client.execute(request(call, headers), deadline: .distantFuture)
      try await HubTransport.requireOwn(response, of: type, at: base, call)
      return response.body
    } catch let error as SwarmError {
      if case .unreachable = error { await relocate(from: asked) }
      throw error
    } catch  where Task.isCancelled {
      throw .cancelled
    } catch {
      let failure = SwarmError.unreachable("\(base) cannot be reached: \(error)")
      await relocate(from: asked)
      throw failure
    }
  }
}

extension HubTransport {
  /// Reads on only if the answer is the hub's, and of a type.
  ///
  /// - Throws: `.unreachable` for what passes, and what the hub says otherwise.
  private static func requireOwn(
    _ response: HTTPClientResponse, of type: String, at place: String, _ call: HubCall
  ) async throws {
    let head = response.hubHead
    if head.status == 200, head.type == type { return }
    let body = try await response.body.collect(upTo: 1 << 20)
    switch HubReply(head, body, at: place, call) {
    case .problem(let problem) where problem.code == misdirected:
      throw SwarmError.unreachable("another hub listens at \(place)")
    case .problem(let problem):
      throw problem.isPassing ? SwarmError.unreachable(problem.error.description) : problem.error
    case .away(let why, _): throw SwarmError.unreachable(why)
    case .stranger(let error): throw error
    case .answer:
      throw SwarmError.engine(.failed("\(place) answers with \(head.type), but the request was for \(type)"))
    }
  }
}

extension HTTPClientResponse {
  fileprivate var hubHead: HubReplyHead { HubReplyHead(status: Int(status.code), headers: headers) }
}

extension Result<HubSuccess, HubProblem> {
  fileprivate func get() throws(SwarmError) -> HubSuccess {
    switch self {
    case .success(let answer): return answer
    case .failure(let problem): throw problem.error
    }
  }
}

extension Error {
  /// Whether the server's certificate was refused. The library that speaks TLS stands behind another one, so its errors have no type here.
  fileprivate var isDistrust: Bool {
    let name = String(reflecting: type(of: self as any Error))
    return name.hasPrefix("NIOSSL.")
      && ["CERTIFICATE_VERIFY_FAILED", "failedToValidateHostname"].contains { "\(self)".contains($0) }
  }
}

extension SwarmError {
  /// What a person should know who waited for it.
  fileprivate func afterTrying(for patience: Duration) -> SwarmError {
    guard case .unreachable(let why) = self, patience > .zero, !why.hasPrefix(HubTransport.distrust) else {
      return self
    }
    return .unreachable("\(why); the client tried for \(patience); is 'moai-flow serve' running there?")
  }

  /// Why it may have been done; nil: it surely was not.
  fileprivate var doubt: String? { if case .outcomeUnknown(let why) = self { why } else { nil } }

  /// What the last attempt failed with, as the caller has to hear it after earlier ones: it says nothing of what those did.
  fileprivate func after(_ doubt: String?) -> SwarmError {
    guard let doubt, self.doubt == nil else { return self }
    return .outcomeUnknown("\(doubt); after that: \(self)")
  }
}

extension Duration {
  fileprivate var amount: TimeAmount {
    .nanoseconds(components.seconds * 1_000_000_000 + components.attoseconds / 1_000_000_000)
  }
}
