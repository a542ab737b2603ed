import CNats
package import MoaiFlow
import MoaiFlowCluster
import Synchronization

/// One connection to the servers of NATS, which goes on at the next one by itself.
///
/// Requests do not block a thread: their answers come to one inbox, and are told apart by a number.
package final class NATSConnection: Sendable {
  package struct Message: Sendable {
    let subject: String
    /// "503": nobody serves the subject; "404", "204": there is nothing, or nothing more.
    let status: String?
    let sequence: UInt64?
    /// When the server stored it, as it writes that.
    let time: String?
    package let bytes: [UInt8]
  }

  /// Where messages go, and who hears those that come.
  private struct Route {
    var line: NATSLine
    /// Why there is no line now; nil: the library looks after it.
    var trouble: String?
    var hearers: [UInt64: Hearer] = [:]
  }

  /// Goes on hearing its subject on the next line.
  private struct Hearer {
    let subject: String
    let take: @Sendable (Message) -> Void
    /// Is called when nothing more will come.
    let end: @Sendable () -> Void
    var subscription: NATSSubscription?
  }

  private struct Requests {
    struct Open {
      let isLast: @Sendable (Message) -> Bool
      let patience: Duration
      let keepsPartialResponse: Bool
      /// The message, and the subject on which the servers publish it again once it is stored.
      let echo: (subject: String, bytes: [UInt8])?
      let caller: CheckedContinuation<[Message]?, Never>
      let send: @Sendable () -> Void
      /// How many more times a timeout sends the request again.
      var resends: Int
      var answers: [Message] = []
      var heardAt = ContinuousClock.now
    }

    var count: UInt64 = 0
    var open: [UInt64: Open] = [:]
    /// Those that an echo answers, by its subject.
    var echoed: [String: UInt64] = [:]
    /// Whether a task looks after those that get no answer: one for all, since each would wake a thread for itself.
    var isWatched = false

    mutating func add(_ number: UInt64, _ request: Open) {
      open[number] = request
      if let echo = request.echo { echoed[echo.subject] = number }
    }

    mutating func remove(_ number: UInt64) -> Open? {
      guard let request = open.removeValue(forKey: number) else { return nil }
      if let echo = request.echo, echoed[echo.subject] == number { echoed[echo.subject] = nil }
      return request
    }
  }

  /// How often it is looked whether somebody's patience has ended.
  private static let watch = Duration.milliseconds(100)

  /// How long a server may do nothing of what it is asked for.
  private static let idleLimit = Duration.seconds(5)

  private let hasClosed = Atomic(false)
  /// When the server first did nothing of what it was asked for, and when it last did so, since it last did something.
  private let idle = Mutex<(since: ContinuousClock.Instant, last: ContinuousClock.Instant)?>(nil)
  private let options: NATSOptions
  private let warn: @Sendable (String) -> Void
  private let route: Mutex<Route>
  private let outbox = NATSOutbox()
  /// What the server took at most when it was last asked, in bytes.
  private let payloadLimit: Atomic<Int>
  private let inbox: String
  private let requests = Mutex(Requests())

  /// - Parameter warn: is told whenever the library gives the connection up.
  /// - Throws: `.failed` with what to do.
  package init(_ options: NATSOptions, warn: @escaping @Sendable (String) -> Void = { _ in }) throws(JournalError) {
    let line = try NATSLine.open(options)
    (self.options, self.warn) = (options, warn)
    route = Mutex(Route(line: line))
    payloadLimit = Atomic(line.largestPayload)
    inbox = "_INBOX.moai\(UInt64.random(in: 1 ... .max))"
    _ = hear("\(inbox).*", { [weak self] message in self?.take(message) })
  }

  /// What a message may have at most, in bytes.
  var largestPayload: Int {
    if outbox.isFree { payloadLimit.store(line.largestPayload, ordering: .relaxed) }
    return payloadLimit.load(ordering: .relaxed)
  }

  var isClosed: Bool { hasClosed.load(ordering: .acquiring) }

  private var line: NATSLine { route.withLock { $0.line } }

  /// Why nobody answers, as far as it is known, and what to do.
  var silence: String {
    // A server whose disk is full may say nothing, either.
    route.withLock { $0.trouble }
      ?? """
      no NATS server at \(options.shownServers) responds; a majority of them must be running and have free disk \
      space
      """
  }

  package func close() {
    guard !hasClosed.exchange(true, ordering: .acquiringAndReleasing) else { return }
    let route = route.withLock { route in
      defer { route.hearers = [:] }
      return route
    }
    outbox.drain()
    route.line.close()
    let open = requests.withLock { requests in
      defer { (requests.open, requests.echoed) = ([:], [:]) }
      return Array(requests.open.values)
    }
    for request in open {
      request.caller.resume(
        returning: request.answers + [Message(subject: "", status: "503", sequence: nil, time: nil, bytes: [])])
    }
    for hearer in route.hearers.values { hearer.end() }
  }

  /// Connects anew if the library has given the line up. For who hears messages that is a break like any other: some may be missing.
  private func renew(_ lost: NATSLine) {
    guard !isClosed, let end = lost.end else { return }
    let isFirst = route.withLock { route in
      guard route.line === lost, route.trouble == nil else { return false }
      route.trouble = end
      return true
    }
    guard isFirst else { return }
    warn("the connection was lost, reconnecting: \(end)")
    Task { [weak self, options] in
      while let self, !self.isClosed {
        switch await NATSLine.connect(options) {
        case .success(let line): return self.goOn(over: line)
        case .failure(.failed(let why)): self.route.withLock { $0.trouble = why }
        case .failure: break
        }
        await pause(milliseconds: 1_000)
      }
    }
  }

  private func goOn(over line: NATSLine) {
    // What was there is let go of when others may have the lock again.
    _ = route.withLock { route in
      let old = route
      guard !isClosed else { return old }
      (route.line, route.trouble) = (line, nil)
      for (id, hearer) in route.hearers {
        route.hearers[id]?.subscription = NATSSubscription(line, hearer.subject, hearer.take)
      }
      return old
    }
  }

  /// Goes on at the next server after a while in which this one does nothing. It may answer, and still be cut off from the others.
  ///
  /// - Parameter isServed: whether it did what it was asked for, or said why it cannot be done.
  func note(isServed: Bool) {
    let now = ContinuousClock.now
    let mustMoveOn = idle.withLock { idle in
      guard !isServed else {
        idle = nil
        return false
      }
      // Who asks seldom knows nothing of the time between.
      let since = idle.flatMap { now - $0.last < NATSConnection.idleLimit ? $0.since : nil } ?? now
      let isLong = now - since >= NATSConnection.idleLimit
      idle = isLong ? nil : (since, now)
      return isLong
    }
    if mustMoveOn, !isClosed { outbox.pass(line.moveOn) }
  }

  private func take(_ message: Message) {
    outbox.noteMessage()
    guard let number = UInt64(message.subject.dropFirst(inbox.count + 1)) else { return }
    let done: Requests.Open? = requests.withLock { requests in
      guard var request = requests.remove(number) else { return nil }
      request.answers.append(message)
      if request.isLast(message) || message.status == "503" { return request }
      request.heardAt = .now
      requests.add(number, request)
      return nil
    }
    done?.caller.resume(returning: done?.answers)
  }

  /// - Returns: whether the message answers somebody who has sent it.
  private func takeEcho(_ message: Message) -> Bool {
    let done: Requests.Open? = requests.withLock { requests in
      guard let number = requests.echoed[message.subject], requests.open[number]?.echo?.bytes == message.bytes else {
        return nil
      }
      return requests.remove(number)
    }
    done?.caller.resume(returning: [message])
    return done != nil
  }

  private func giveUp(_ number: UInt64) {
    guard let request = requests.withLock({ $0.remove(number) }) else { return }
    request.caller.resume(returning: request.keepsPartialResponse && !request.answers.isEmpty ? request.answers : nil)
  }

  /// Sends a request again if it has no response yet and has resends left. Otherwise ends the request.
  private func timeOut(_ number: UInt64) {
    let send: (@Sendable () -> Void)? = requests.withLock { requests in
      guard var request = requests.open[number], request.answers.isEmpty, request.resends > 0 else { return nil }
      request.resends -= 1
      request.heardAt = .now
      requests.open[number] = request
      return request.send
    }
    guard let send else { return giveUp(number) }
    outbox.pass(send)
  }

  /// Checks the open requests for timeouts, until none is open.
  private func watchRequests() async {
    while true {
      try? await Task.sleep(for: NATSConnection.watch)
      let now = ContinuousClock.now
      let late: [UInt64]? = requests.withLock { requests in
        requests.isWatched = !requests.open.isEmpty
        return requests.isWatched
          ? requests.open.filter { now - $0.value.heardAt >= $0.value.patience }.map(\.key) : nil
      }
      guard let late else { return }
      for number in late { timeOut(number) }
    }
  }

  /// Sends without waiting for an answer.
  func publish(_ subject: String, _ bytes: [UInt8], headers: [(String, String)] = []) {
    outbox.pass { _ = self.send(subject, bytes, headers: headers, reply: nil) }
  }

  /// - Returns: whether the library has taken the message.
  private func send(_ subject: String, _ bytes: [UInt8], headers: [(String, String)], reply: String?) -> Bool {
    let line = line
    let library = line.library.pointee
    var message: OpaquePointer?
    let status = bytes.withUnsafeBytes { buffer in
      library.message_create(
        &message, subject, reply, buffer.baseAddress?.assumingMemoryBound(to: CChar.self), Int32(buffer.count))
    }
    guard status == 0, let message else { return false }
    defer { library.message_destroy(message) }
    for (name, value) in headers { _ = library.header_set(message, name, value) }
    let isSent = line.publish(message)
    if !isSent { renew(line) }
    return isSent
  }

  /// The answers until `isLast` says so of one; nil: it did not come in time.
  ///
  /// - Parameters:
  ///   - milliseconds: how long no answer may come. Many of them take their time over a slow line.
  ///   - echo: the subject on which the servers publish the message again once it is stored, if it is one of a ``stream(_:_:_:)``. They do
  ///     so before they answer, so whatever comes first is the answer.
  ///   - keepsPartialResponse: whether a timeout returns the messages that have arrived, if there are any.
  ///   - resends: how many times a timeout without any response sends the request again. Late responses to earlier
  ///     attempts still count, so the result can mix the messages of several attempts.
  package func request(
    _ subject: String, _ bytes: [UInt8], headers: [(String, String)] = [], milliseconds: Int = 2_000,
    echo: String? = nil, keepsPartialResponse: Bool = false, resends: Int = 0,
    until isLast: @escaping @Sendable (Message) -> Bool = { _ in true }
  ) async -> [Message]? {
    let number = requests.withLock { requests in
      requests.count += 1
      return requests.count
    }
    let attempt: @Sendable () -> Void = { [self] in
      if !send(subject, bytes, headers: headers, reply: "\(inbox).\(number)") { giveUp(number) }
    }
    return await withTaskCancellationHandler {
      await withCheckedContinuation { caller in
        let mustWatch = requests.withLock { requests in
          requests.add(
            number,
            .init(
              isLast: isLast, patience: .milliseconds(milliseconds), keepsPartialResponse: keepsPartialResponse,
              echo: echo.map { ($0, bytes) }, caller: caller, send: attempt, resends: resends))
          defer { requests.isWatched = true }
          return !requests.isWatched
        }
        if mustWatch { Task { await watchRequests() } }
        guard !Task.isCancelled else { return giveUp(number) }
        outbox.pass(attempt)
      }
    } onCancel: {
      giveUp(number)
    }
  }

  /// What `element` makes of the messages of a subject but for those that answer a request, until the connection is closed; nil: it is.
  func stream<Element: Sendable>(
    _ subject: String, _ policy: AsyncStream<Element>.Continuation.BufferingPolicy,
    _ element: @escaping @Sendable (Message) -> Element?
  ) -> AsyncStream<Element>? {
    let (stream, continuation) = AsyncStream.makeStream(of: Element.self, bufferingPolicy: policy)
    let id = hear(
      subject,
      { [weak self] message in
        if self?.takeEcho(message) != true, let element = element(message) { continuation.yield(element) }
      }, end: { continuation.finish() })
    guard let id else { return nil }
    line.flush()
    continuation.onTermination = { [weak self] _ in _ = self?.route.withLock { $0.hearers.removeValue(forKey: id) } }
    return stream
  }

  /// Hands over every message of a subject, on a thread of the library.
  ///
  /// - Returns: by what it is known among the hearers; nil: the connection is closed.
  private func hear(
    _ subject: String, _ take: @escaping @Sendable (Message) -> Void, end: @escaping @Sendable () -> Void = {}
  ) -> UInt64? {
    let id = UInt64.random(in: 0 ... .max)
    return route.withLock { route in
      guard !isClosed else { return nil }
      let subscription = NATSSubscription(route.line, subject, take)
      route.hearers[id] = Hearer(subject: subject, take: take, end: end, subscription: subscription)
      return id
    }
  }
}

/// Messages of one subject.
///
/// Both members are set once; libnats guards the subscription, and counts who uses it.
final class NATSSubscription: @unchecked Sendable {
  /// Sendable but for the table of functions, which never changes once it is loaded.
  private final class Taker: @unchecked Sendable {
    let library: UnsafePointer<moai_nats>
    let take: @Sendable (NATSConnection.Message) -> Void

    init(_ library: UnsafePointer<moai_nats>, _ take: @escaping @Sendable (NATSConnection.Message) -> Void) {
      (self.library, self.take) = (library, take)
    }
  }

  private let library: UnsafePointer<moai_nats>
  private let subscription: OpaquePointer

  /// Nil: the library has given the line up.
  fileprivate init?(_ line: NATSLine, _ subject: String, _ take: @escaping @Sendable (NATSConnection.Message) -> Void) {
    let library = line.library
    let taker = Unmanaged.passRetained(Taker(library, take)).toOpaque()
    let subscription = line.subscribe(
      to: subject,
      { _, _, message, closure in
        guard let message, let closure else { return }
        let taker = Unmanaged<Taker>.fromOpaque(closure).takeUnretainedValue()
        taker.take(NATSConnection.Message(message, taker.library.pointee))
        taker.library.pointee.message_destroy(message)
      }, taker)
    guard let subscription else {
      Unmanaged<Taker>.fromOpaque(taker).release()
      return nil
    }
    // The handler may still run when the subscription has ended.
    _ = library.pointee.set_on_complete(subscription, { Unmanaged<Taker>.fromOpaque($0!).release() }, taker)
    _ = library.pointee.set_pending_limits(subscription, 100_000, 64 << 20)
    self.library = library
    self.subscription = subscription
  }

  deinit { library.pointee.subscription_destroy(subscription) }
}

extension NATSConnection.Message {
  fileprivate init(_ message: OpaquePointer, _ library: moai_nats) {
    func header(_ name: String) -> String? {
      var value: UnsafePointer<CChar>?
      return library.header_get(message, name, &value) == 0 ? value.map { String(cString: $0) } : nil
    }
    subject = library.message_subject(message).map { String(cString: $0) } ?? ""
    status = header("Status")
    sequence = header("Nats-Sequence").flatMap { UInt64($0) }.flatMap { $0 > 0 ? $0 : nil }
    time = header("Nats-Time-Stamp")
    let count = Int(library.message_length(message))
    bytes = library.message_data(message).map { Array(UnsafeRawBufferPointer(start: $0, count: count)) } ?? []
  }
}
