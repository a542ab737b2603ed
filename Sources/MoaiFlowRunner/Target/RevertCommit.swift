package import MoaiFlow
import MoaiFlowWorkspace

extension RunnerProject {
  /// Creates a commit that undoes a task's commit and has it as its parent. Nil if the task is not on the target.
  ///
  /// The result is the same each time, so landing it again finds that it has already landed.
  package func revertCommit(of task: TaskID) throws -> (revert: ObjectID, original: ObjectID)? {
    var git = repository.git
    let landed = try RunnerProject.withoutWaiting {
      try target.read(using: git) { try $0.find(Trailer(task: task), using: git) }
    }
    guard let commit = landed?.commit else { return nil }
    let fields = try git.output(["log", "-1", "--format=%ct +0000%x00%s", commit, "--"]).text.split(separator: "\0")
    for role in ["AUTHOR", "COMMITTER"] { git.environment["GIT_\(role)_DATE"] = "@\(fields[0])" }
    let message = "Revert \"\(fields.dropFirst().joined())\"\n\n\(LoggedCommit.revertPrefix)\(commit)."
    return (try git.run(["commit-tree", "--no-gpg-sign", "-m", message, "-p", commit, "\(commit)^^{tree}"]), commit)
  }
}
