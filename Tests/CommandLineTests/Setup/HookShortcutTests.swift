import ArgumentParser
import Testing

@testable import moai_flow

@Suite struct HookShortcutTests {
  @Test("the shortcut sets every property as the parser does", arguments: [["guard"], ["hook", "after-tool"]])
  func matchesParser(command: [String]) throws {
    let arguments = command + ["--client", "codex"]
    let shortcut = try #require(HookShortcut.command(for: arguments))
    #expect(String(describing: shortcut) == String(describing: try MoaiFlowCommand.parseAsRoot(arguments)))
  }

  @Test(
    "other arguments go to the parser",
    arguments: [[], ["guard"], ["guard", "--client", "--help"], ["guard", "--strict", "--client", "codex"]])
  func otherArguments(arguments: [String]) {
    #expect(HookShortcut.command(for: arguments) == nil)
  }
}
