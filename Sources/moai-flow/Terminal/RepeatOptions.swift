import ArgumentParser
import MoaiFlow

/// For scripts that cannot tell whether a command was done when its answer is lost.
struct RepeatOptions: ParsableArguments {
  @Option(
    name: [.customLong("idempotency-key"), .customLong("key")],
    help: """
      An idempotency key of your choice. If the same agent repeats the command with the same key within a day, it is \
      applied only once.
      """)
  var text: String?

  /// The command's id.
  ///
  /// - Parameter times: what options say of times, by their names. A duration would mean another one at each call.
  func id(_ times: [(option: String, text: String?)] = []) throws(Failure) -> CommandID? {
    guard let text else { return nil }
    guard !text.isEmpty else { throw Failure(.usage, "--key cannot be empty; omit it, or give a value") }
    for (option, time) in times where time.flatMap({ try? DurationText.milliseconds($0, of: option) }) != nil {
      throw Failure(
        .usage,
        "with --key, \(option) must be a fixed time, such as 2026-12-19T10:00:00Z; a duration would mean a different time on each retry"
      )
    }
    return CommandID(hashing: text)
  }
}
