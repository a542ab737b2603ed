/// A value of the keyword `format` that the validator checks.
///
/// JSON Schema treats formats as notes. These four are checked anyway, because a typed reader could not load a
/// document with "yesterday" in a timestamp. The offset and the seconds are optional, as pydantic and zod emit them.
struct TextFormat: Sendable {
  let pattern: TextPattern
  /// The format in words, for an error message.
  let phrase: String

  /// Nil for a format that is only a note.
  static func named(_ name: String) -> TextFormat? { all[name] }

  private static let leapYear = #"(\d\d([2468][048]|0[48]|[13579][26])|([02468][048]|[13579][26])00)"#
  private static let day = #"((0[1-9]|1[0-2])-(0[1-9]|1\d|2[0-8])|(0[13-9]|1[0-2])-(29|30)|(0[13578]|1[02])-31)"#
  private static let date = #"(\d{4}-\#(day)|\#(leapYear)-02-29)"#
  private static let minutes = #"([01]\d|2[0-3]):[0-5]\d"#
  private static let time = #"\#(minutes)(:[0-5]\d(\.\d+)?)?([Zz]|[+-]\#(minutes))?"#

  private static let all = [
    "date-time": TextFormat("\(date)[Tt]\(time)", #"a date and time such as "2026-01-31T09:30:00Z""#),
    "date": TextFormat(date, #"a date such as "2026-01-31""#),
    "time": TextFormat(time, #"a time such as "09:30:00""#),
    "uuid": TextFormat(#"[\da-fA-F]{8}(-[\da-fA-F]{4}){3}-[\da-fA-F]{12}"#, "a UUID with hyphens"),
  ]

  private init(_ source: String, _ phrase: String) {
    guard let pattern = try? TextPattern("^\(source)$") else { preconditionFailure("\(source) must be a pattern") }
    self.pattern = pattern
    self.phrase = phrase
  }
}
