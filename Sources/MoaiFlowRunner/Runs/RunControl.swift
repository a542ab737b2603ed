import MoaiCRDT
package import MoaiFlow

/// A request to an active attempt or run. It travels as a message to the runner, so it is authenticated and logged.
package enum RunControl: Equatable, Sendable {
  /// Pass a text to the agent.
  case message(String)
  case stop

  package func body(for run: String) -> StateValue {
    switch self {
    case .message(let text): ["run": StateValue(run), "text": StateValue(text)]
    case .stop: ["run": StateValue(run), "stop": true]
    }
  }

  /// Nil for other messages, such as broadcasts and requests to an earlier run in the same slot.
  init?(_ body: StateValue, for run: String) {
    guard body.at("run").string == run else { return nil }
    guard let control = body.at("stop") == true ? .stop : body.at("text").stringValue.map(RunControl.message) else {
      return nil
    }
    self = control
  }

  /// Carries out the requests to an attempt, until the task is cancelled.
  static func serve(_ log: AttemptLog, on worker: Worker, stop: StopSignal) async {
    await serve(log.id, on: worker) { control, sender in
      switch control {
      case .message(let text): log.queue(text, from: sender)
      case .stop: stop.raise(.failed("\(sender) stopped the attempt", mayRetry: false))
      }
    }
  }

  static func serve(_ id: String, on worker: Worker, handle: (RunControl, AgentID) -> Void) async {
    let inbox = MessageQueue(connection: worker.connection, agent: worker.agent)
    while !Task.isCancelled {
      // A cancelled request may still take a message. The short visibility returns it in time for the next run.
      guard let messages = try? await inbox.receive(100, visibility: .seconds(2), waiting: .seconds(20)) else {
        try? await Task.sleep(for: .milliseconds(500))
        continue
      }
      guard !messages.isEmpty, (try? await inbox.acknowledge(messages.map(\.id))) != nil else { continue }
      for message in messages {
        if let control = RunControl(message.body, for: id) { handle(control, message.sender) }
      }
    }
  }
}
