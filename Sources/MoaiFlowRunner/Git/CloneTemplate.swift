import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// The contents of the `.git` folder that commands see in a checkout.
///
/// Each checkout is a repository of its own, with no remote and one branch, so that an agent's git commands cannot move the
/// user's refs or stash. It borrows the project's objects. The runner rewrites it on every reset, which takes constant time
/// and discards any hook or setting that a command added.
struct CloneTemplate: Sendable {
  /// The settings that affect the contents and authorship of commits. Remotes and credentials are left out.
  private static let copiedSettings = [
    "user.", "author.", "committer.", "commit.gpgsign", "gpg.", "filter.", "merge.", "i18n.", "core.autocrlf",
    "core.eol",
    "core.filemode", "core.symlinks", "core.ignorecase", "core.precomposeunicode", "core.excludesfile",
    "extensions.objectformat", "hook.",
  ]
  static let commitHooks = ["pre-commit", "prepare-commit-msg", "commit-msg"]

  private let files: [String: [UInt8]]
  /// The folder of the project's hooks. Nil if none of them can reject a commit.
  let hooksFolder: String?
  /// Git attributes for merges, with the lowest precedence: the union rules and the user's global attributes.
  let attributes: String
  let signs: Bool
  /// Whether the disk of the project or of its clones treats `A` and `a` as one name, as on macOS.
  let ignoresCase: Bool
  /// The commands of filters and merge drivers, by their settings.
  private var drivers: [String: String] = [:]
  private let isSandboxed: Bool

  init(_ repository: ProjectRepository, settings: RunnerSettings, copied: CopiedFiles) throws(WorkspaceError) {
    var git = repository.git
    git.settings = []
    let common = repository.checkout.commonFolder
    let configuration = try git.output(["config", "-z", "--list"]).fields.filter { entry in
      CloneTemplate.copiedSettings.contains(where: entry.hasPrefix)
        && !(settings.isSandboxed && entry.hasPrefix("commit.gpgsign"))
    }
    isSandboxed = settings.isSandboxed
    signs = try git.output(["config", "--bool", "commit.gpgSign"], allowing: 0...1).text == "true"
    let slots = try SlotFolder(for: repository).path
    ignoresCase =
      try git.output(["config", "--bool", "core.ignoreCase"], allowing: 0...1).text == "true"
      || LetterCase.isIgnored(in: slots)
    for entry in configuration {
      // Git LFS runs no code from a checkout, and needs the project's storage.
      guard let match = entry.wholeMatch(of: /(?s)((?:filter|merge)\.[^\n]+\.(?:clean|smudge|process|driver))\n(.+)/)
      else { continue }
      drivers[String(match.1)] = match.2.contains(/^git[- ]lfs [-a-z %]*$/) ? nil : String(match.2)
    }
    let format = configuration.contains { $0.hasPrefix("extensions.") } ? 1 : 0
    let excludes =
      [SmallFile.text(PathName.of("info/exclude", in: common)) ?? ""] + copied.paths.map(CloneTemplate.literal)
    var texts = [
      "HEAD": "ref: refs/heads/work\n",
      "config": "[core]\nrepositoryformatversion = \(format)\n[gc]\nauto = 0\n[maintenance]\nauto = false\n"
        + configuration.map(CloneTemplate.configurationText).joined(),
      "objects/info/alternates": PathName.of("objects", in: isSandboxed ? Sandbox.gitFolder : common) + "\n",
      "info/exclude": excludes.joined(separator: "\n") + "\n",
    ]
    // Builds often derive a version from tags.
    let tags = try git.run(["for-each-ref", "--format=%(objectname) %(refname)", "refs/tags"])
    if !tags.isEmpty { texts["packed-refs"] = tags + "\n" }
    texts["shallow"] = SmallFile.text(PathName.of("shallow", in: common))
    var files = texts.mapValues { Array($0.utf8) }
    for name in isSandboxed ? [] : PrivateFiles.names(in: "\(common)/git-crypt/keys") {
      files["git-crypt/keys/\(name)"] = SmallFile.read("\(common)/git-crypt/keys/\(name)")
    }
    self.files = files

    let hooks = try git.run(["rev-parse", "--path-format=absolute", "--git-path", "hooks"])
    let hasHooks = CloneTemplate.commitHooks.contains { name in
      access(PathName.of(name, in: hooks), X_OK) == 0
        || configuration.contains { $0.hasPrefix("hook.") && $0.hasSuffix(".event\n\(name)") }
    }
    hooksFolder = hasHooks && settings.runsHooks ? hooks : nil

    let configured = try git.output(["config", "--path", "core.attributesFile"], allowing: 0...1).text
    let configurationHome = git.environment["XDG_CONFIG_HOME"] ?? "\(git.environment["HOME"] ?? "")/.config"
    let global = SmallFile.text(configured.isEmpty ? "\(configurationHome)/git/attributes" : configured) ?? ""
    let union = (RunnerSettings.changelogs + settings.union).map { "\(CloneTemplate.quoted($0)) merge=union\n" }
    attributes = union.joined() + "*.json !merge\n" + global
  }

  /// The settings that define the project's merge drivers.
  var mergeDriverKeys: [String] { drivers.keys.filter { $0.hasSuffix(".driver") } }

  var filterNames: Set<String> {
    Set(
      drivers.keys.filter { $0.hasPrefix("filter.") }.map {
        $0.split(separator: ".").dropFirst().dropLast().joined(separator: ".")
      })
  }

  /// Settings that run each filter and merge driver inside a launcher, because it may run a script of the checkout.
  func drivers(inside launcher: [String]) -> [String] {
    drivers.map { key, command in
      let placeholders = key.hasSuffix(".process") ? [] : (key.hasSuffix(".driver") ? "OABLPSXY" : "f").map { "%\($0)" }
      let script = placeholders.enumerated().reduce(command) { script, entry in
        ["'\(entry.element)'", "\"\(entry.element)\"", entry.element].reduce(script) {
          $0.replacing($1, with: "\"$\(entry.offset + 1)\"")
        }
      }
      let start = launcher.map { placeholders.isEmpty ? $0 : $0.replacing("%", with: "%%") }
      return "\(key)="
        + ((start + ["sh", "-c", script, "sh"]).map(ShellWord.quoted) + placeholders).joined(separator: " ")
    }
  }

  /// Writes a new `.git` folder whose branch is at `head`.
  func write(to folder: String, head: ObjectID, indexFile: String) throws(WorkspaceError) {
    try PrivateFiles.remove(folder)
    for (name, bytes) in files { try PrivateFiles.write(bytes, to: PathName.of(name, in: folder)) }
    try PrivateFiles.write("\(head)\n".utf8, to: PathName.of("refs/heads/work", in: folder))
    // Git replaces an index instead of writing into it, so the two repositories can share the file. A sandbox must not.
    guard isSandboxed || link(indexFile, PathName.of("index", in: folder)) != 0 else { return }
    try PrivateFiles.write(SmallFile.read(indexFile, limit: .max - 1) ?? [], to: PathName.of("index", in: folder))
  }

  /// - Parameter entry: `section.subsection.name`, a line feed and the value, as `git config -z` prints them.
  private static func configurationText(_ entry: String) -> String {
    let parts = entry.split(separator: "\n", maxSplits: 1, omittingEmptySubsequences: false)
    let key = parts[0].split(separator: ".", omittingEmptySubsequences: false)
    let subsection = key.count > 2 ? " " + quoted(key.dropFirst().dropLast().joined(separator: ".")) : ""
    return "[\(key[0])\(subsection)]\n\(key[key.count - 1]) = \(quoted(parts.count > 1 ? String(parts[1]) : "true"))\n"
  }

  private static func quoted(_ text: String) -> String {
    "\"" + text.replacing("\\", with: "\\\\").replacing("\"", with: "\\\"").replacing("\n", with: "\\n") + "\""
  }

  /// A line of `.gitignore` that matches exactly this path.
  static func literal(_ path: String) -> String {
    "/" + path.map { $0.isNewline ? "?" : "\\*?[ ".contains($0) ? "\\\($0)" : "\($0)" }.joined()
  }
}
