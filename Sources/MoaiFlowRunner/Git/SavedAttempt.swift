import MoaiFlow
package import MoaiFlowWorkspace

/// The work of an attempt that did not land, stored under a ref in the project's repository.
package struct SavedAttempt: Sendable {
  static let refPrefix = "refs/moai/attempts/"

  /// `TASK/NUMBER`. The number is the revision of the attempt's lease, which is unique.
  package let id: String
  /// Its first parent is the commit on which the work is based.
  package let commit: ObjectID
  /// Seconds since 1970.
  package let time: Int64
  package let title: String
  /// How the attempt ended.
  package let note: String

  package var task: String { String(id.prefix { $0 != "/" }) }
  package var ref: String { SavedAttempt.refPrefix + id }

  /// The attempts in a repository, oldest first.
  ///
  /// - Parameter task: nil for all tasks.
  package static func list(of task: String? = nil, using git: Git) throws(WorkspaceError) -> [SavedAttempt] {
    let format = "--format=%(refname:lstrip=3) %(objectname) %(committerdate:unix) %(contents)%00"
    let output = try git.output(["for-each-ref", "--sort=v:refname", format, refPrefix + (task ?? "")])
    let attempts = output.fields.compactMap { entry -> SavedAttempt? in
      let fields = entry.drop(while: \.isNewline).split(separator: " ", maxSplits: 3).map(String.init)
      guard fields.count == 4, let time = Int64(fields[2]) else { return nil }
      let lines = fields[3].split(separator: "\n").map(String.init)
      return SavedAttempt(
        id: fields[0], commit: fields[1], time: time, title: lines.first ?? "",
        note: lines.dropFirst().joined(separator: " "))
    }
    return attempts.sorted { $0.time < $1.time }
  }

  /// Deletes the attempts and their submissions, unless one has changed since it was listed.
  package static func delete(_ attempts: [SavedAttempt], using git: Git) throws(WorkspaceError) {
    try git.run(
      ["update-ref", "--stdin"],
      input: attempts.flatMap { "delete \($0.ref) \($0.commit)\ndelete \(StoredSubmission.refPrefix)\($0.id)\n".utf8 })
  }
}
