import MoaiCRDT
import MoaiFlow
import Testing

@testable import ProcessTestSupport

@Suite("on the command line a word is a text", .processes) struct TypedValueTests {
  private let moai: MoaiFlowProcess

  init() throws { moai = MoaiFlowProcess(try TemporaryFolder()) }

  @Test(
    "what does not begin like JSON is taken as it stands",
    arguments: [
      "task-7", "review the change", "hello there", "über", "🐝", "nullify the contract", "trust nobody", "Falsehood",
      "None of these", "it's done", "'tis so", "a \"quoted\" word", "(see below)", "two\nlines", "#7", "/path/to",
      "k=v",
      "(a) first", "yes", "“so”",
    ])
  func wordsAreTexts(text: String) throws {
    let answer = try moai("state", "set", "k", text, "--json")
    #expect(try answer.json()["value"] == StateValue(text))
  }

  @Test("what a shell takes out of a file of Windows loses its mark and its carriage return")
  func wordsOfWindowsFiles() throws {
    for (text, value) in [("\u{FEFF}task-7\r", "task-7"), ("\u{FEFF}{\"a\": 1}\r", ["a": 1]), ("a\r\nb", "a\r\nb")]
      as [(String, StateValue)]
    {
      #expect(try moai("state", "set", "k", text, "--json").json()["value"] == value)
    }
    #expect(try moai("state", "set", "k", "a\r", "--string", "--json").json()["value"] == "a\r")
  }

  @Test(
    "what is JSON is read as before",
    arguments: [
      ("42", 42), ("-0.5", -0.5), ("true", true), ("null", .null), (#""42""#, "42"), ("[1, \"a\"]", [1, "a"]),
      (#"{"timeout": 60}"#, ["timeout": 60]), (" 7 ", 7),
    ] as [(String, StateValue)])
  func jsonStaysJSON(text: String, value: StateValue) throws {
    #expect(try moai("state", "set", "k", "--json", "--", text).json()["value"] == value)
  }

  @Test(
    "what begins like JSON and is none is refused, with how to write it",
    arguments: [
      ("{timeout:60}", "the shell may have removed the quotes"), ("[a, b]", #"'{\"a\": 1}' for PowerShell"#),
      ("'{timeout:60}'", #""{\"a\": 1}" for cmd"#), ("'hello'", "single quotes"),
      ("\"half", #"'"like this"', or --string"#),
      ("3 bugs to mend", "--string"), ("2026-12-19", "--string"), ("1.2.3", "--string"), ("-x", "--string"),
      ("true story", "--string"), ("True", "True, which JSON writes as true"), ("None", "JSON writes as null"),
      ("NaN", "not a number in JSON"), ("", "there is nothing here"), (" ", "there is nothing here"),
      ("{\"a\": 1,}", "a comma with nothing after it"), ("```json\n{}\n```", "a Markdown fence"),
      ("18446744073709551615", "send it as a string"),
    ])
  func halfJSONIsRefused(text: String, advice: String) throws {
    let answer = try moai("state", "set", "k", "--", text)
    #expect(answer.status == 2 && answer.errors.hasPrefix("moai-flow: VALUE is not JSON: "), "\(answer)")
    #expect(answer.errors.contains(advice), "\(answer)")
    #expect(try moai("state", "set", "k", "--string", "--json", "--", text).json()["value"] == StateValue(text))
  }

  @Test("every command that takes a value takes a word")
  func everyValueMayBeAWord() throws {
    for agent in ["alice", "bob"] { try moai("agents", "register", agent).expectSuccess() }
    try moai("state", "add", "tasks", "task-7").expectSuccess("[\"task-7\"]\n")
    #expect(try moai("state", "explain", "tasks", "--element", "task-7").output.contains("alice"))
    try moai("state", "remove", "tasks", "task-7").expectSuccess("[]\n")
    try moai("state", "put", "config", "colour", "blue").expectSuccess("{\"colour\": \"blue\"}\n")
    try moai("memory", "store", "research", "question", "why is it slow?").expectSuccess()
    try moai("memory", "retrieve", "research", "question").expectSuccess("\"why is it slow?\"\n")
    try moai("send", "bob", "hello there").expectSuccess()
    #expect(try moai("inbox", "--agent", "bob", "--take").output.hasSuffix("\t\"hello there\"\n"))
    try moai("tasks", "add", "review the change").expectSuccess()
    let claimed = try moai("tasks", "claim").lines
    #expect(claimed.first?.hasSuffix("\t\"review the change\"") == true)
    let token = claimed.first?.split(separator: "\t").first.map(String.init) ?? ""
    try moai("tasks", "complete", token, "--result", "merged", "--write", "report=fine", "--tell", "bob=it is done")
      .expectSuccess()
    try moai("state", "get", "report").expectSuccess("\"fine\"\n")
    #expect(try moai("inbox", "--agent", "bob", "--take").output.hasSuffix("\t\"it is done\"\n"))
    try moai("propose", "adopt the plan", "--write", "plan=B").expectSuccess()
    #expect(try moai("proposals").output.hasSuffix("\t\"adopt the plan\"\n"))
    try moai("agents", "heartbeat", "alice", "--progress", "half way").expectSuccess()
  }

  @Test("§1.5 times are taken as programs print them; an error shows a right one")
  func times() throws {
    for time in [
      "2099-12-19 10:00:00+00:00", "2099-12-19T10:00:00.000Z", "2099-12-19 11:00:00 +0100", "2099-12-19 10:00",
    ] {
      let task = try moai("tasks", "add", "x", "--not-before", time, "--json").json()
      #expect(task["not_before"] == "2099-12-19T10:00:00.000Z", "\(time)")
    }
    try moai("tasks", "add", "x", "--deadline", "19.12.2099").expectFailure(
      2, "or a time, not 19.12.2099: a year of four digits is missing at character 3; a time is")
  }

  @Test("who forgets how to give a text is told how")
  func advice() throws {
    try moai("state", "set", "k", "-40").expectFailure(2, "put a value that begins with a minus last, after --")
    try moai("state", "set", "k", "- item").expectFailure(2, "put a value that begins with a minus last, after --")
    try moai.run(["state", "set", "k", "-"], input: Array("hello".utf8)).expectFailure(
      2, "add --string to read the input as a string")
    try moai("tasks", "add", "x", "--deadline", "1d").expectSuccess()
  }

  @Test("keys and paths are escaped in results, notes and errors", arguments: ["\u{202E}", "\u{2066}", "\u{E0041}"])
  func harmlessKeysAndPaths(text: String) throws {
    let key = "doc" + text
    func merge(_ number: Int, _ options: [String]) -> [String] {
      ["state", "merge", key, "{\"f\(text)\": \"v\(number)\"}", "--agent", "agent\(number)"] + options
    }
    let created = try moai.run(merge(1, []))
    let base = try #require(created.lines.first)
    let commands: [[String]] = [
      merge(2, ["--base", base]), merge(3, ["--base", base, "--prefer", "written"]), ["state", "sync", key],
      ["state", "get", key, "--path", "/absent" + text],
    ]
    let hidden = try #require(text.unicodeScalars.first)
    for answer in try [created] + commands.map({ try moai.run($0) }) {
      let printed = answer.output + answer.errors
      #expect(printed.contains("doc\\u") && !printed.unicodeScalars.contains(hidden), "\(answer)")
    }
  }

  @Test(
    "what others wrote only lies there to be read, whoever prints it",
    arguments: ["\u{9B}2J", "\u{2028}", "\u{202E}", "\u{E0041}"])
  func harmless(text: String) throws {
    try moai("memory", "store", "n", "k", "a" + text).expectSuccess()
    try moai("state", "set", "note", "a" + text).expectSuccess()
    try moai("state", "put", "map", "a" + text, "a" + text).expectSuccess()
    let answers = [
      try moai("memory", "retrieve", "n", "k"), try moai("state", "explain", "memory/n/k"),
      try moai("state", "explain", "map"), try moai("state", "history", "note"), try moai("state", "list", "--values"),
      try moai("log"),
      try moai("state", "rewind", "--revision", "2", "--dry-run"),
    ]
    for answer in answers {
      #expect(answer.status == 0 && !answer.output.unicodeScalars.contains(text.unicodeScalars.first!))
    }
  }
}
