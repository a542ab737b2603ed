import Foundation
import MoaiFlow
import MoaiFlowWorkspace

// A commit of the project cannot hold a change inside a submodule, so landing the rest would lose that change.
extension Submodules {
  /// - Parameter record: says when the agent started, and from which commit.
  func requireUnchanged(in checkout: Checkout, since record: WorkRecord) throws(WorkspaceError) {
    let links = try Submodules.links(inIndexOf: checkout.git)
    // The agent may have deleted its repository. It may also have gone back to an older commit.
    if !links.isEmpty, let staged = try? Submodules.links(inIndexOf: checkout.innerGit), staged != links {
      let original = try Submodules.links(in: record.base, below: "", using: checkout.git)
      for (path, commit) in staged where links[path] ?? commit != commit && original[path] != commit {
        throw Submodules.refusal("the commit", in: path)
      }
    }
    try requireUnchanged(links, in: checkout, since: record.startTime)
  }

  private func requireUnchanged(_ links: [String: ObjectID], in checkout: Checkout, since time: Int64)
    throws(WorkspaceError)
  {
    for (path, commit) in links.sorted(by: { $0.key < $1.key }) {
      let folder = PathName.of(path, in: checkout.folder)
      // The snapshot stores the removal of a whole submodule.
      guard PrivateFiles.isInside(folder + "/.git", of: checkout.folder), FileKind(at: folder) == .folder else {
        continue
      }
      if let submodule = all.first(where: { $0.path == path }), let git = git(for: submodule, in: checkout) {
        let listing = [
          "ls-files", "-z", "--modified", "--others", "--exclude-standard", "--exclude=__pycache__", "--exclude=*.o",
        ]
        if let file = try git.output(listing).fields.first { throw Submodules.refusal(file, in: path) }
        try requireUnchanged(try Submodules.links(in: commit, below: path, using: git), in: checkout, since: time)
      } else if !PrivateFiles.names(in: folder).isEmpty, let file = Submodules.firstChange(in: folder, after: time),
        !Submodules.isCleanCheckout(path, of: commit, in: checkout)
      {
        throw Submodules.refusal(file == folder ? "a file" : PathName.relative(file, to: folder) ?? file, in: path)
      }
    }
  }

  private static func refusal(_ subject: String, in path: String) -> WorkspaceError {
    WorkspaceError(
      .refused,
      "the agent changed \(subject.harmless) in the submodule \(path.harmless), which needs a run in that repository")
  }

  private static func links(inIndexOf git: Git) throws(WorkspaceError) -> [String: ObjectID] {
    let entries = try git.output(["ls-files", "-z", "--stage"]).fields.filter { $0.hasPrefix("160000 ") }
    return Dictionary(entries.map { ($0.afterTab, String($0.dropFirst(7).prefix(while: \.isHexDigit))) }) { $1 }
  }

  /// A file or folder that has changed. Older ones come from the setup command.
  private static func firstChange(in path: String, after time: Int64) -> String? {
    guard let status = PrivateFiles.status(of: path) else { return nil }
    for name in status.isFolder ? PrivateFiles.names(in: path) : [] where name != ".git" && name != "__pycache__" {
      if let changed = firstChange(in: PathName.of(name, in: path), after: time) { return changed }
    }
    return status.changeTime > time ? path : nil
  }

  /// Whether the agent or the setup command has only checked the submodule out.
  private static func isCleanCheckout(_ path: String, of commit: ObjectID, in checkout: Checkout) -> Bool {
    let place = ["-C", path, "--git-dir=.git", "--work-tree=."]
    let status = [
      "status", "--porcelain", "--untracked-files=all", "--ignore-submodules=none", "--", ":!*__pycache__*", ":!*.o",
    ]
    return (try? checkout.innerGit.run(place + ["rev-parse", "HEAD"])) == commit
      && (try? checkout.innerGit.run(place + status)) == ""
  }
}
