import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

/// A ``Submission`` under a ref in the project's repository, where it survives an outage of the hub.
///
/// The ref names a commit whose message is this record, and whose parent is the work. Each attempt has its own ref, so a
/// stalled attempt cannot replace the submission of a later one.
struct StoredSubmission: Sendable {
  static let refPrefix = "refs/moai/submissions/"

  let task: TaskID
  /// The revision of the lease under which the agent worked.
  let revision: Int64
  var submission: Submission
  /// A digest of the task's text and notes, as the agent saw them.
  var instructions: String

  private static let form = JSONRecord<StoredSubmission>(
    .field("task_id", \.task, .task), .field("revision", \.revision, .integer), .all(of: \.submission, Submission.form),
    .field("instructions", \.instructions, .string)
  ) { StoredSubmission(task: $0, revision: $1, submission: $2, instructions: $3) }

  /// The ID of the ``SavedAttempt`` with the same work.
  var attemptID: String { "\(task)/\(revision)" }

  /// Oldest first. A damaged record is skipped, and its work remains as a saved attempt.
  ///
  /// - Parameter task: nil for all tasks.
  static func list(of task: TaskID? = nil, using git: Git) throws(WorkspaceError) -> [StoredSubmission] {
    try git.output(["for-each-ref", "--format=%(contents)%00", refPrefix + (task?.description ?? "")]).fields
      .compactMap { try? form.read(json: try JSONParser().parse($0)) }.sorted { $0.revision < $1.revision }
  }

  /// The tasks whose latest submission can land without an agent.
  static func finishedTasks(using git: Git) throws(WorkspaceError) -> Set<TaskID> {
    Set(Dictionary(try list(using: git).map { ($0.task, $0.submission.state) }) { $1 }.filter { $1 == .finished }.keys)
  }

  func write(using git: Git) throws(WorkspaceError) {
    let commit = try git.run(
      ["commit-tree", "--no-gpg-sign", "-p", submission.work, "\(submission.work)^{tree}"],
      input: Array(JSONWriter.text(StoredSubmission.form.json(of: self)).utf8))
    try git.run(["update-ref", StoredSubmission.refPrefix + attemptID, commit])
  }

  static func delete(of task: TaskID, upTo revision: Int64, using git: Git) throws(WorkspaceError) {
    let commands = try list(of: task, using: git).filter { $0.revision <= revision }.map {
      "delete \(refPrefix)\($0.attemptID)\n"
    }
    try git.run(["update-ref", "--stdin"], input: Array(commands.joined().utf8))
  }
}
