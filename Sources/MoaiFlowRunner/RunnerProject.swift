import MoaiFlow
import MoaiFlowWorkspace

/// A project that is ready for landing: its repository, settings, target branch and slots.
package struct RunnerProject: Sendable {
  package let repository: ProjectRepository
  package let settings: RunnerSettings
  package let slots: SlotFolder
  let target: TargetBranch
  let copied: CopiedFiles
  let template: CloneTemplate
  let protected: ProtectedFiles

  /// Rejects everything that would make a run fail later, and then creates the target branch if it is missing.
  ///
  /// - Parameter work: the commit that `land` is about to land.
  package init(_ repository: ProjectRepository, settings: RunnerSettings, work: ObjectID? = nil)
    throws
  {
    (self.repository, self.settings) = (repository, settings)
    try settings.validate()
    try repository.requireValidBranchName(settings.branch, option: "--into")
    guard let head = try repository.commit(named: "HEAD") else {
      throw WorkspaceError(.usage, "the repository has no commits; commit your files first")
    }
    try repository.requireAbilityToCommit(head)
    slots = try SlotFolder(for: repository)
    try slots.create(for: repository)
    target = TargetBranch(settings, in: repository)
    try target.requireNotCheckedOut()
    copied = try CopiedFiles(from: repository, patterns: settings.copied)
    template = try CloneTemplate(repository, settings: settings, copied: copied)
    protected = ProtectedFiles(check: settings.check, patterns: settings.protected)

    let tip = try target.currentTip(using: repository.git)
    for commit in [tip ?? head, work].compactMap(\.self) { try repository.requireSupportedContents(of: commit) }
    let commands: [(String, String?)] = settings.agents.allChoices.filter { $0.kind == .command || $0.kind == .acp }
      .map { ($0.kind == .command ? "--command" : "--with", $0.text) }
    for case (let option, let script?) in commands + [("--check", settings.check), ("--setup", settings.setup)] {
      try repository.requireCommittedScript(in: script, option: option, at: tip ?? head, except: copied)
    }
    guard tip == nil else { return }
    guard work != head else {
      throw WorkspaceError(
        .usage,
        """
        the target branch \(settings.branch) does not exist yet; create it from your main branch, for example with \
        'git branch \(ShellWord.quoted(settings.branch)) main'
        """)
    }
    try target.create(at: head)
  }

  /// A warning if the user has commits that the agents will not see. Nil otherwise.
  package func warningAboutHead() throws -> String? {
    let tip = try target.read([], using: repository.git).tip
    let landed = [tip] + (try target.landedSources(of: "HEAD", notIn: tip, using: repository.git))
    let count =
      Int(try repository.git.run(["rev-list", "--count", "--no-merges", "HEAD", "--not"] + landed + ["--"])) ?? 0
    guard count > 0 else { return nil }
    let commits = count == 1 ? "1 commit" : "\(count) commits"
    return "Note: \(target.name) lacks \(commits) of your current branch. To add that work first, run 'moai-flow land'."
  }

  /// Runs git for an attempt. The slot stays locked until the command ends, even if the runner is killed.
  func git(in slot: Slot) -> Git {
    var git = repository.git
    (git.lockDescriptor, git.scratchFolder) = (slot.lockDescriptor, slot.folder)
    return git
  }

  func commands(in slot: Slot, logName: String, stop: StopSignal) -> CommandRunner {
    CommandRunner(
      slot: slot, logs: LogFolder(path: slots.logFolder), logName: logName, timeout: settings.timeout, stop: stop,
      secrets: copied.values, environment: repository.environment)
  }
}
