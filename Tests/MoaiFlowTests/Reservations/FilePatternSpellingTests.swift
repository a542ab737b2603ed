import MoaiFlow
import Testing

@Suite struct FilePatternSpellingTests {
  @Test(
    "§9.8 a pattern covers the files that its author meant",
    arguments: [
      ("src/**/*.{ts,tsx}", "src/a/b.tsx", "src/a/b.js"), ("src/{a,{b,c}}.ts", "src/c.ts", "src/d.ts"),
      ("app/[id]/**", "app/[id]/page.tsx", "app/[slug]/page.tsx"), ("./src//a.ts", "src/a.ts", "a.ts"),
      (#"src\api\user.ts"#, "src/api/user.ts", "src/user.ts"), ("v[[:digit:]].txt", "v1.txt", "va.txt"),
      (#"/v\[:digit:].txt"#, "v[:digit:].txt", "v1.txt"), ("v[:[:digit:]]", "v:", "va"),
      ("c:[id]", "c:[id]", "c:x"), ("*\u{301}*", "e\u{301}.md", "e.md"),
      ("c:[id]", "a/c:[id]", "a/c:x"), ("c:[id]/*.ts", "c:[id]/a.ts", "a/c:[id]/a.ts"),
      (#"./c:\[id]/a"#, "c:[id]/a", "c:i/a"),
      ("a/**/**", "a/x", "b/x"), ("notes.md  ", "notes.md", "notes"),
      ("pages/[...all].vue", "pages/[...all].vue", "pages/a.vue"),
    ])
  func spellings(text: String, covered: String, other: String) throws {
    let patterns = try FilePattern.expanding(text)
    #expect(patterns.contains { $0.matches(covered) })
    #expect(!patterns.contains { $0.matches(other) })
    for pattern in patterns { #expect(try FilePattern(pattern.description) == pattern) }
  }

  @Test(
    "§9.8 a pattern that cannot be understood is refused",
    arguments: [
      #"C:\src\a.ts"#, "v[[:nothing:]]", "../a", #"C:\[id]\a.ts"#, "/\u{301}a", "a/*\u{301}", "*.{ts", "tsx}", "",
      String(repeating: "{a,b}", count: 40), #"C:\[id]"#, #"C:\[id]\*.ts"#,
    ])
  func refusals(text: String) {
    #expect(throws: NameError.self) { try FilePattern.expanding(text) }
  }

  @Test("§9.8 one stored pattern cannot have alternatives")
  func braces() {
    #expect(throws: NameError.self) { try FilePattern("*.{ts,tsx}") }
  }
}
