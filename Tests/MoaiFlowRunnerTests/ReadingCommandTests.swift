import MoaiFlowRunner
import Testing

@Suite struct ReadingCommandTests {
  @Test(arguments: [
    "cat a.py", "/bin/bash -lc 'cat \"a b.py\" | head -n 5'", #"/bin/bash -lc "rg -n 'a|b' src && ls""#,
    "sed -n '1,20p' a.py", "find . -name '*.py'",
  ])
  func plainReadsAreRecognized(command: String) { #expect(ReadingCommand.isReading(command, in: "/work")) }

  @Test(arguments: [
    "", "/bin/bash -lc 'ls x.py | xargs python3'", "cat a > b", "cat $(make)", "cat \"`make`\"", "ls & make",
    "ls\nmake", "rg --pre ./x a", "rg a *", "find . -exec make ';'", "sed -n '1e make' a", "sed -n 1p -i a", "./cat a",
    "A=1 cat a", "/work/bash -lc ls", "./bash -lc ls", "cat 'a",
  ])
  func anythingElseIsNot(command: String) { #expect(!ReadingCommand.isReading(command, in: "/work")) }
}
