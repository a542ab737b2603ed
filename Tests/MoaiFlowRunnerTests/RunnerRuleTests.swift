import MoaiFlow
import MoaiFlowRunner
import Testing

@Suite struct RunnerRuleTests {
  @Test(arguments: [
    ("sh check.sh", "check.sh", true),
    ("./scripts/test --fast", "scripts/test", true),
    ("make test", "Makefile", true),
    ("make -C server test", "server/Makefile", true),
    ("cd web && npm test", "web/package.json", true),
    ("pytest --config=ci/pytest.ini", "ci/pytest.ini", true),
    ("pytest tests/test_a.py::test_one", "tests/test_a.py", true),
    ("sh -c 'python3 ci.py && true'", "ci.py", true),
    ("sh < test.sh", "test.sh", true),
    ("sh \"$PWD/test.sh\"", "test.sh", true),
    ("sh $(pwd)/ci/test.sh", "ci/test.sh", true),
    ("true", "moai-run.json", true),
    ("true", "docs/policy.md", true),
    ("make test", "src/main.c", false),
    ("pytest tests", "tests/test_a.py", false),
    ("sh ../check.sh", "check.sh", false),
  ])
  func editNeedsApproval(check: String, path: String, isProtected: Bool) throws {
    let files = ProtectedFiles(check: check, patterns: [try FilePattern("docs/**")])
    #expect(files.covers(FileChange(path: path, old: "a", new: "b")) == isProtected)
  }

  @Test(arguments: [("pytest tests/", true), ("python3 tests/*.py", true), ("pytest .", false), ("pytest test", false)])
  func deletedTestNeedsApproval(check: String, isProtected: Bool) {
    let deletion = FileChange(path: "tests/test_a.py", old: "a", new: nil)
    #expect(ProtectedFiles(check: check, patterns: []).covers(deletion) == isProtected)
  }

  @Test func oneProbeFollowsAPause() {
    let probe = Pause(until: 31_000, isProbing: true)
    #expect(Pause(until: 1_000).decide(now: 999, length: 900_000) == .wait(until: 1_000))
    #expect(Pause(until: 1_000).decide(now: 1_000, length: 900_000) == .probe(probe))
    #expect(probe.decide(now: 2_000, length: 900_000) == .wait(until: 31_000))
    #expect(probe.decide(now: 31_000, length: 900_000) == .start)
  }

  @Test(arguments: [
    ("git version 2.37.9", false), ("git version 2.38.0", true), ("git version 2.39.5 (Apple Git-154)", true),
    ("git version 3.0.0", true), ("something else", false),
  ])
  func gitVersion(text: String, isSupported: Bool) {
    #expect(((try? ProjectRepository.requireSupportedVersion(text)) != nil) == isSupported)
  }

  @Test func roundsShareTheTimeout() {
    var machine = WorkMachine(rounds: 1, timeout: .seconds(60))
    let events: [WorkMachine.Event] = [
      .done, .inspected(TargetReading(tip: "tip"), nil), .done,
      .agentEnded(.finished(AgentReport()), elapsed: .seconds(45)),
      .saved(Work(commit: "work", unresolved: ["a"])), .question(unanswered: nil),
    ]
    for event in events { machine.handle(event) }
    #expect(machine.state == .working(.conflict(["a"]), timeout: .seconds(15)))
  }
}
