import Foundation
import MoaiFlow
import MoaiFlowWorkspace
import Testing

@Suite struct PatternResolverTests {
  private let folder: TestFolder
  private let root: String

  init() throws {
    folder = try TestFolder()
    root = folder["p"]
    try folder.write("p/AGENTS.md", "p/packages/ui/a.ts", "p/app/[id]/page.tsx", "p/{a,b}.txt", "outside.txt")
    for (link, target) in [("CLAUDE.md", "AGENTS.md"), ("ui", "packages/ui"), ("away", "../outside.txt")] {
      symlink(target, folder["p/" + link])
    }
    try folder.repository("p")
  }

  @Test(
    "a reservation covers a file under every path that leads to it",
    arguments: [
      ("CLAUDE.md", "AGENTS.md"), ("AGENTS.md", "CLAUDE.md"), ("ui/**/*.{ts,tsx}", "packages/ui/a.ts"),
      ("packages", "ui/new.ts"),
      ("app/[id]/*.tsx", "app/[id]/page.tsx"), ("./AGENTS.md", "app/../AGENTS.md"), (#"ui\a.ts"#, "packages/ui/a.ts"),
      ("{a,b}.txt", "{a,b}.txt"), ("cafe\u{301}.md", "caf\u{E9}.md"), ("ROOT/ui/a.ts", "ui/a.ts"),
    ])
  func covers(text: String, path: String) throws {
    let patterns = try PatternResolver(root: root, workingFolder: root).patterns(
      for: text.replacing("ROOT", with: root))
    let file = try #require(ProjectFile(path, from: root, in: root))
    #expect(patterns.contains { $0.matches(file.name) }, "\(patterns)")
    #expect(!patterns.contains { $0.matches("other.txt") })
  }

  @Test("a path that exists both in the working folder and at the root reserves both files")
  func ambiguousPath() throws {
    try folder.write("p/packages/AGENTS.md")
    let patterns = try PatternResolver(root: root, workingFolder: folder["p/packages"]).patterns(for: "AGENTS.md")
    #expect(patterns.map(\.description) == ["packages/AGENTS.md", "AGENTS.md"])
  }

  @Test("a path that no reservation can protect is refused")
  func refusals() {
    for text in ["away", "../outside.txt", folder["outside.txt"], "!a"] {
      #expect(throws: WorkspaceError.self, "\(text)") {
        try PatternResolver(root: root, workingFolder: root).patterns(for: text)
      }
    }
  }

  @Test("a file has the same name in all worktrees, and another edit reservation in each")
  func worktrees() throws {
    try folder.git(["worktree", "add", "-q", "../linked"], in: "p")
    let files = ["p", "linked"].compactMap { ProjectFile("new/a.ts", from: folder[$0], in: root) }
    #expect(files.map(\.name) == ["new/a.ts", "new/a.ts"])
    #expect(Set(files.map(EditReservation.name)).count == 2)
    #expect(ProjectFile("../outside.txt", from: root, in: root) == nil)
  }
}
