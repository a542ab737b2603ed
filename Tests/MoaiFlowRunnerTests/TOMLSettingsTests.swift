import MoaiFlowSetup
import Testing

@testable import MoaiFlowRunner

@Suite struct TOMLSettingsTests {
  @Test("a key has the same path however its table is written")
  func paths() throws {
    let settings = try TOMLSettings(
      "\u{FEFF}a.b.c = 1\r\n[ a . \"b.x\" ] # comment\r\n'c' = 'two' # comment\n[[list]]\nc = 3\n[list.d]\nc = 4\n")
    #expect(settings.entries.map(\.path) == [["a", "b", "c"], ["a", "b.x", "c"]])
    #expect(settings["a", "b.x", "c"] == "two")
    #expect(settings.text == "a.b.c = 1\na.\"b.x\".c = 'two'\n")
  }

  @Test(
    "text inside a value is never a setting",
    arguments: [
      "\"\"\"\nmodel = 'hidden' \\\"\"\"\n\"\"\"\"", "'''\n[table]\nmodel = 'hidden'\n'''",
      "[\n  \"]\",\n  { model = 'hidden' },\n]", "'C:\\'", "\"# \\\" [\"",
    ])
  func values(value: String) throws {
    let settings = try TOMLSettings("secret = \(value)\nmodel = 'shown'\n")
    #expect(settings.entries.map(\.literal) == [value, "'shown'"])
    #expect(settings.keeping { $0 == ["model"] }.text == "model = 'shown'\n")
  }

  @Test("a comment inside a value is left out, because it can hold a secret")
  func comments() throws {
    #expect(try TOMLSettings("a = [ # key\n  '#1', # old key\n] # key\n").text == "a = [ \n  '#1', \n]\n")
  }

  @Test("a malformed file is an error, so that no setting is silently lost")
  func malformed() {
    #expect(throws: SetupProblem.self) { try TOMLSettings("model = 'o3\nmodel_provider = 'local'\n") }
  }

  @Test("a file that is cut anywhere gives at most the settings of the whole file")
  func truncated() {
    let text = "[a.\"b\"]\nc = \"\"\"x\\\"\"\"\"\nd = [1, # two\n 3]\n"
    for length in 0...text.count {
      let paths = (try? TOMLSettings(String(text.prefix(length))))?.entries.map(\.path) ?? []
      #expect([["a", "b", "c"], ["a", "b", "d"]].starts(with: paths))
    }
  }
}
