import MoaiCRDT
import MoaiFlow

/// What of a hub's configuration decides about swarms, and so is the same at all hubs that share them. Addresses, files, the log and
/// the times of connections are each hub's own.
package enum HubSetting: String, Sendable, Hashable, CaseIterable {
  case retention
  case failureDetection = "failure_detection"
  case askAfter = "ask_after_ms"
  case answerWithin = "answer_within_ms"

  var field: UTF8String { UTF8String(rawValue) }
}

/// A value for each ``HubSetting``.
struct HubSettings: Sendable, Hashable {
  /// Of swarms whose own settings keep all history.
  var retention: HistoryRetention
  var supervision: Supervision

  /// Milliseconds that another hub may name: up to a year, so that adding them to a time never overflows.
  private static let waits: ClosedRange<Int64> = 0...(366 * 86_400_000)

  init(_ configuration: HubConfiguration) {
    retention = configuration.retention
    supervision = Supervision(
      detection: configuration.failureDetection, askAfter: configuration.askAfter.milliseconds,
      answerWithin: configuration.answerWithin.milliseconds)
  }

  subscript(setting: HubSetting) -> StateValue {
    switch setting {
    case .retention: retention.json
    case .failureDetection: StateValue(supervision.detection.rawValue)
    case .askAfter: .int(supervision.askAfter)
    case .answerWithin: .int(supervision.answerWithin)
    }
  }

  /// The same with another value for one of them; nil: this version knows no such value.
  func setting(_ setting: HubSetting, to value: StateValue) -> HubSettings? {
    var changed = self
    switch (setting, value) {
    case (.retention, .object):
      guard let retention = try? HistoryRetention(json: value) else { return nil }
      changed.retention = retention
    case (.failureDetection, .string(let name)):
      guard let detection = FailureDetection(rawValue: name.string) else { return nil }
      changed.supervision.detection = detection
    case (.askAfter, .int(let wait)) where HubSettings.waits ~= wait: changed.supervision.askAfter = wait
    case (.answerWithin, .int(let wait)) where HubSettings.waits ~= wait: changed.supervision.answerWithin = wait
    default: return nil
    }
    return changed
  }

  static let described: [JSONSchema.Field] = [
    .record("retention", HistoryRetention.described).required,
    .text("failure_detection", of: FailureDetection.allCases.map(\.rawValue)).required,
    .number("ask_after_ms").required, .number("answer_within_ms").required,
  ]

  var json: StateValue {
    var fields = WireFields()
    for setting in HubSetting.allCases { fields.add(setting.field, self[setting]) }
    return fields.json
  }
}
