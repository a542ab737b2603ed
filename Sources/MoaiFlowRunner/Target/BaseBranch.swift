import MoaiFlow
import MoaiFlowWorkspace

/// The branch from which the target starts, and into which the user merges it.
struct BaseBranch: Sendable {
  /// Nil if `HEAD` is detached.
  let name: String?
  let commit: ObjectID
  /// How many commits of `HEAD` the remote lacks. The runner's pushes skip the `pre-push` hook, and must not send them.
  let unpushedCount: Int
  /// Whether the target may contain ``commit``.
  let isPublished: Bool

  /// The user's current branch. With `--remote`, it is that branch on the remote, where pull requests are merged.
  init(head: ObjectID, at location: TargetLocation) throws {
    let git = location.repository.git
    let local = try git.output(["symbolic-ref", "-q", "HEAD"], allowing: 0...1).text
    var ref = local
    var commit = head
    var published = [head]
    if location.remote != nil {
      let upstream = local.isEmpty ? "" : try git.run(["for-each-ref", "--format=%(upstream:remoteref)", local])
      let names = [local, upstream].filter { !$0.isEmpty }
      let refs = names.isEmpty ? [:] : try location.refs(names, using: git)
      ref = names.first { refs[$0] != nil } ?? local
      commit = refs[ref] ?? head
      published = try refs[ref].map { [$0] } ?? Array(location.refs(["refs/heads/*"], using: git).values)
    }
    name = ref.isEmpty ? nil : String(ref.trimmingPrefix("refs/heads/"))
    self.commit = commit
    unpushedCount = Int(try git.run(["rev-list", "--count", head, "--not"] + published + ["--"])) ?? 1
    isPublished = commit != head || unpushedCount == 0
  }

  var label: String { name ?? "HEAD" }
}
