import MoaiCRDT
import MoaiFlow
import MoaiFlowSetup

/// The assignments of a TOML file, so that a sandbox can get some of them without the rest.
///
/// Values stay as they were written. Comments and arrays of tables are left out.
struct TOMLSettings {
  private(set) var entries: [TOMLText.Statement] = []

  init(_ text: String) throws(SetupProblem) {
    var arrays: Set<[String]> = []
    for statement in try TOMLText(Array(text.utf8)).statements {
      if statement.isArrayHeader { arrays.insert(statement.path) }
      guard statement.value != .none, !arrays.contains(where: { statement.path.starts(with: $0) }) else { continue }
      entries.append(statement)
    }
  }

  subscript(path: String...) -> String? { entries.first { $0.path == path }?.value?.stringValue }

  func keeping(_ isKept: ([String]) -> Bool) -> TOMLSettings {
    var kept = self
    kept.entries = entries.filter { isKept($0.path) }
    return kept
  }

  var text: String {
    entries.map { "\($0.path.map(TOMLSettings.key).joined(separator: ".")) = \($0.literal)\n" }.joined()
  }

  private static func key(_ name: String) -> String {
    name.wholeMatch(of: /[A-Za-z0-9_-]+/) == nil ? JSONWriter.text(StateValue(name)) : name
  }
}
