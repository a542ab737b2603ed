import Foundation
import MoaiFlow
import MoaiFlowWorkspace
import Testing

@Suite struct ShellEffectTests {
  /// A repository in which `src/a.py` and `src/b.py` are modified and `new.txt` is untracked.
  private let folder: TestFolder

  init() throws {
    folder = try TestFolder()
    try folder.write("src/a.py", "src/b.py", "clean.py")
    try folder.repository()
    try folder.write("src/a.py", "src/b.py", "new.txt", text: "two\n")
  }

  private func files(_ script: String) throws -> Set<String> {
    let paths = try ShellEffect.all(in: script, from: folder.path).flatMap { effect in
      switch effect {
      case .patches(let path), .changes(let path): [path]
      case .discards(let discard): try discard.affectedFiles(timeout: .seconds(60))
      }
    }
    return Set(paths.compactMap { ProjectFile($0, from: "/", in: folder.path)?.name })
  }

  @Test(
    "commands that change files are recognized",
    arguments: [
      ("echo x > src/a.py", ["src/a.py"]), ("make 2>&1 | tee 'my log'", ["my log"]),
      ("sed -i s/a/b/ src/*.py", ["src/a.py", "src/b.py"]),
      ("(cd src && rm a.py); rm clean.py", ["src/a.py", "clean.py"]),
      ("mv clean.py src", ["clean.py", "src/clean.py"]),
      ("bash --norc -lc 'X=1 cp clean.py src/a.py'", ["src/a.py"]),
      ("apply_patch <<'EOF'\n*** Begin Patch\n  *** Update File: src/a.py \n*** End Patch\nEOF", ["src/a.py"]),
      ("git apply <<EOF\n--- a/src/b.py\n+++ b/src/b.py\nEOF", ["src/b.py"]),
      ("git stash", ["src/a.py", "src/b.py"]), ("git stash push -u -m 'a note' -- new.txt", ["new.txt"]),
      ("git -C src checkout -- a.py", ["src/a.py"]), ("timeout 5 env -i git restore .", ["src/a.py", "src/b.py"]),
      ("git reset --hard HEAD", ["src/a.py", "src/b.py"]), ("git clean -fd", ["new.txt"]),
    ] as [(String, Set<String>)])
  func changes(script: String, expected: Set<String>) throws {
    #expect(try files(script) == expected)
  }

  @Test(
    "commands that only read or mention files are left alone",
    arguments: [
      "cat src/a.py", "sed -n 1p src/a.py", "echo 'rm src/a.py > src/b.py'", "ls # > src/a.py", "make > /dev/null 2>&1",
      "cat <<EOF\nrm src/a.py\nEOF", "git stash list", "git checkout main", "git restore --staged .", "git reset HEAD",
      "git clean -n", "git commit -m 'git reset --hard'", "rm $FILE", "cd $DIR && rm clean.py",
    ])
  func harmless(script: String) throws {
    #expect(try files(script).isEmpty)
  }
}
