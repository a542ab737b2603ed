/// How a process judges the silence of agents (rules §7.3, §7.6). ``SwarmOptions`` says what each of them does.
package struct Supervision: Sendable, Hashable {
  package var detection: FailureDetection
  /// In milliseconds.
  package var askAfter: Int64
  package var answerWithin: Int64

  package init(detection: FailureDetection, askAfter: Int64, answerWithin: Int64) {
    self.detection = detection
    self.askAfter = askAfter
    self.answerWithin = answerWithin
  }
}

extension SwarmOptions {
  package var supervision: Supervision {
    get { Supervision(detection: failureDetection, askAfter: askAfter, answerWithin: answerWithin) }
    set { (failureDetection, askAfter, answerWithin) = (newValue.detection, newValue.askAfter, newValue.answerWithin) }
  }
}

extension SwarmMachine {
  /// Judges in another way from now on. Silence that has begun goes on counting.
  mutating func supervise(by supervision: Supervision) {
    options.supervision = supervision
    health.detect(by: supervision.detection, at: instant.monotonic)
  }
}

extension Swarm {
  package func supervise(by supervision: Supervision) { step { $0.supervise(by: supervision) } }
}
