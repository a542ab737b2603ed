import MoaiCRDT
import MoaiFlow

/// Remembers which item each task of a plan came from, so that the next import can match an edited file.
struct PlanIndex: Equatable, Sendable {
  struct Entry: Equatable, Sendable {
    enum State: String, CaseIterable, Sendable {
      case open
      /// The item was checked or skipped.
      case closed
      /// An import cancelled the task. The task is reopened if its item returns.
      case withdrawn
    }

    var name: String
    var state: State
    /// Digests of the item's title, ID and file. The last two can be empty.
    var title = ""
    var id = ""
    var source = ""
    /// The words of the headings and tasks around the item.
    var place = ""

    static let form = JSONRecord<Entry>(.field("name", \.name, .string), .field("state", \.state, .word)) {
      Entry(name: $0, state: $1)
    }
    .adding(\.title) { .field("title", $0, .string) }
    .adding(\.id) { .field("id", $0, .string) }
    .adding(\.source) { .field("source", $0, .string) }
    .adding(\.place) { .field("place", $0, .string) }
  }

  /// This many entries fit into one value.
  static let entryLimit = 1_500

  /// The words of the plan's title.
  var title: String
  var entries: [Entry] = []

  static let form = JSONRecord<PlanIndex>(.field("title", \.title, .string)) { PlanIndex(title: $0) }
    .adding(\.entries) { .some("items", $0, Entry.form.form) }

  static func key(of plan: String) -> String { "runner/plan-items/\(plan)" }
  static func digest(_ text: String) -> String { String(SmallFile.name(for: text).prefix(12)) }
}
