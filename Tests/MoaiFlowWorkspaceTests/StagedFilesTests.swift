import Foundation
import MoaiFlow
import MoaiFlowWorkspace
import Testing

@Suite struct StagedFilesTests {
  @Test(
    "changes that git brings in are not the committer's own",
    arguments: [
      ["merge", "--no-commit", "--no-ff", "other"], ["merge", "--squash", "other"], ["revert", "--no-commit", "HEAD"],
    ])
  func incomingChanges(command: [String]) throws {
    let folder = try TestFolder()
    try folder.write("theirs", "base", "sub/mine")
    try folder.repository()
    try folder.git(["switch", "-q", "-c", "other"])
    try folder.write("theirs", text: "changed")
    try folder.commit()
    try folder.git(["switch", "-q", "main"])
    try folder.write("base", text: "changed")
    try folder.commit()
    try folder.git(command)
    try folder.write("sub/mine", text: "changed")
    try folder.git(["add", "-A"])
    try folder.git(["config", "diff.relative", "true"])
    #expect(try Git(in: folder["sub"], environment: TestFolder.gitEnvironment).stagedFiles() == [folder["sub/mine"]])
  }
}
