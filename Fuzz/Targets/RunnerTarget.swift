import MoaiFlow
import MoaiFlowRunner

/// The runner's `moai-run.json`, the check command that it scans for file names, agents' replies, and test files.
package enum RunnerTarget: FuzzTarget {
  package static let name = "runner"
  package static let words =
    OptionsFile.Key.allCases.map { "\"\($0.rawValue)\"" } + ["cd ", " -C ", "../", "\\u0000"] + [
      "\n", "```", "**BLOCKED:**", "NO CHANGE:", "Moai-Task:", "@Test ", "func ", "it(", "/*", "'''",
    ]

  package static func seeds() -> [[UInt8]] {
    [
      #"{"check": "cd web && make -C a test; sh -c 'pytest tests/*.py'", "jobs": 3, "verify": false}"#,
      #"{"command": "sh agent.sh", "protect": ["docs/**"], "regenerate": ["uv.lock=uv lock"], "lease": "60s"}"#,
    ].map { Array($0.utf8) }
  }

  package static func check(_ input: [UInt8]) throws(Finding) -> Bool {
    let files = ProtectedFiles(check: String(decoding: input, as: UTF8.self), patterns: [])
    try Finding.unless(
      files.covers(FileChange(path: OptionsFile.name, old: nil, new: "a")), "the options are unprotected")
    let body = CommitMessage.body(of: AgentReport(reply: String(decoding: input, as: UTF8.self)).summary)
    try Finding.unless(
      !body.utf8.split(separator: 10).contains { $0.starts(with: "Moai-Task:".utf8) }, "a summary forges a trailer")
    for path in ["test.py", "test.js"] { _ = TestCensus(input, path: path) }
    guard let options = try? OptionsFile(parsing: input) else { return false }
    _ = ProtectedFiles(check: options[.check]?.stringValue ?? "", patterns: [])
    for rule in options.list(.regenerate) { _ = try? RunnerSettings.Regeneration(rule) }
    let copy = try? OptionsFile(parsing: Array(options.json.description.utf8))
    try Finding.unless(copy == options, "saved options are read back differently")
    return true
  }
}
