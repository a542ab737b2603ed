import MoaiCRDT
package import MoaiFlow

/// One result of `doctor`.
package struct Finding: Sendable {
  package enum Level: String, Sendable {
    case ok
    /// Not verified, or working with a limitation. It does not make `doctor` fail.
    case note
    case wrong
  }

  package let level: Level
  /// Such as `swarm`, `hub` or a client's title.
  package let subject: String
  package let text: String
  /// The next step for the user.
  package let step: String?

  package static func good(_ subject: String, _ text: String) -> Finding {
    Finding(level: .ok, subject: subject, text: text, step: nil)
  }

  package static func note(_ subject: String, _ text: String, _ step: String? = nil) -> Finding {
    Finding(level: .note, subject: subject, text: text, step: step)
  }

  package static func bad(_ subject: String, _ text: String, _ step: String) -> Finding {
    Finding(level: .wrong, subject: subject, text: text, step: step)
  }

  package var json: StateValue {
    var fields = WireFields()
    fields.add("subject", text: subject)
    fields.add("ok", .bool(level != .wrong))
    fields.add("level", text: level.rawValue)
    fields.add("text", text: text)
    fields.add("step", step.map { StateValue($0) } ?? .null)
    return fields.json
  }
}
