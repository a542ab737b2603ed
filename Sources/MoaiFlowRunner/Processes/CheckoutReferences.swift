import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// The parts of the user's environment that point at the user's own checkout, such as an editable Python install.
///
/// Without a sandbox, they would make a check test the user's files instead of the candidate's.
struct CheckoutReferences: Sendable {
  private static let searchPaths = [
    "PATH", "PYTHONPATH", "NODE_PATH", "RUBYLIB", "PERL5LIB", "CLASSPATH", "LD_LIBRARY_PATH",
  ]

  private let root: String
  /// All worktrees of the repository. A nested one comes before its parent.
  private let worktrees: [String]
  private let slots: String
  /// The folders that editable installs import from, relative to the project.
  private(set) var sourceFolders: [String] = []
  /// The contents of the files that name those folders.
  private var pointers: [String: String] = [:]

  init(_ repository: ProjectRepository, settings: RunnerSettings, slots: SlotFolder) throws(WorkspaceError) {
    root = repository.checkout.root
    worktrees = ([root, repository.checkout.mainRoot ?? root] + repository.checkout.linkedRoots).sorted(by: >)
    self.slots = slots.path
    let environment = repository.environment
    let programs = (["python", "python3"] + ShellWord.words(of: settings.check).prefix(1)).compactMap(
      ProgramPath(environment).find)
    let prefixes =
      [
        environment["VIRTUAL_ENV"], environment["CONDA_PREFIX"], environment["HOME"].map { "\($0)/.local" },
        "/usr/local",
      ].compactMap(\.self)
      + programs.flatMap { program -> [String] in
        let prefix = PathName.folder(of: PathName.folder(of: program))
        return program.contains("/shims/")
          ? PrivateFiles.names(in: "\(prefix)/versions").map { "\(prefix)/versions/\($0)" } : [prefix]
      }
    // On macOS, `pip install --user` has a prefix for each Python version.
    let library = "\(environment["HOME"] ?? "")/Library/Python"
    for prefix in Set(prefixes + PrivateFiles.names(in: library).map { "\(library)/\($0)" }).sorted() {
      for version in PrivateFiles.names(in: "\(prefix)/lib") where version.hasPrefix("py") {
        for name in ["site-packages", "dist-packages"] { scan("\(prefix)/lib/\(version)/\(name)") }
      }
    }
    guard !pointers.isEmpty || environment["VIRTUAL_ENV"] != nil else { return }
    for case (let option, let script?) in [("--setup", settings.setup.map(expanding)), ("--check", settings.check)]
    where script.contains(/pip3? install[^;&|]* (-e|--editable)|setup\.py develop|poetry install/)
      && !script.contains(/env\/bin\/|activate/)
    {
      throw WorkspaceError(
        .usage,
        "\(option) would point your own virtual environment at the runner's clone; give the clone its own, as in --setup 'python3 -m venv .venv && .venv/bin/pip install -e .', or omit the editable install"
      )
    }
  }

  /// A command, followed by the shell scripts and make recipes that it names.
  private func expanding(_ command: String) -> String {
    let words = ShellWord.words(of: command)
    let makefile = (words.contains("make") ? SmallFile.text("\(root)/Makefile") ?? "" : "").split(separator: "\n")
    let recipes = words.flatMap { target in
      makefile.drop { !$0.hasPrefix("\(target):") }.dropFirst().prefix { $0.first == "\t" }.map(String.init)
    }
    let scripts = words.filter { $0.hasSuffix(".sh") }.compactMap { SmallFile.text("\(root)/\($0)") }
    // A variable may name the clone's own environment.
    return
      ([command] + (recipes + scripts).filter { !$0.contains("/pip") && !$0.contains("/python") && !$0.contains("$(") })
      .joined(separator: ";")
  }

  private func relative(_ path: String) -> String? {
    worktrees.lazy.compactMap { PathName.relative(path, to: $0) }.first
  }

  /// Reads an install's file, and repairs it if a killed runner left it pointing at a clone.
  private func repaired(_ path: String) -> String? {
    guard let text = SmallFile.text(path) else { return nil }
    guard text.contains(slots + "/") else { return text }
    let original = text.replacing(slots + "/", with: "\0").replacing(/\x00[^\/]+\/[a-z]+/, with: root)
    if !original.contains("\0") { try? PrivateFiles.write(original.utf8, to: path, mode: 0o644) }
    return original
  }

  private mutating func scan(_ packages: String) {
    for name in PrivateFiles.names(in: packages)
    where name.hasSuffix(".pth") || name.hasPrefix("__editable__") || name.hasPrefix("_editable_impl") {
      guard let text = repaired("\(packages)/\(name)") else { continue }
      // A finder module maps each package to its own folder.
      let isFinder = name.hasSuffix(".py")
      let lines = text.split(whereSeparator: \.isNewline).filter { !$0.hasPrefix("NAMESPACES") }
      for word in isFinder ? lines.flatMap({ $0.split { "'\"".contains($0) } }) : lines where word.first == "/" {
        let path = isFinder ? PathName.folder(of: word.replacing("/__init__.py", with: "").description) : String(word)
        guard let folder = relative(FileKind.real(path) ?? path), !folder.contains("site-packages")
        else { continue }
        pointers["\(packages)/\(name)"] = text
        if !sourceFolders.contains(folder) { sourceFolders.append(folder) }
      }
    }
  }

  /// Makes the search paths name the checkout's folders.
  func redirect(_ environment: inout [String: String], to checkout: String) {
    for name in CheckoutReferences.searchPaths {
      var entries = (environment[name]?.split(separator: ":", omittingEmptySubsequences: false) ?? []).map { entry in
        relative(String(entry)).map { PathName.joining(checkout, $0) }.flatMap {
          FileKind(at: $0) == .none ? nil : $0
        } ?? String(entry)
      }
      if name == "PYTHONPATH" { entries += sourceFolders.map { PathName.joining(checkout, $0) } }
      if !entries.isEmpty { environment[name] = entries.joined(separator: ":") }
    }
  }

  /// Undoes an editable install of the checkout into the user's environment, which a script or an agent may have run.
  func restore(after checkout: String) {
    for (path, text) in pointers where SmallFile.text(path)?.contains(checkout) == true {
      try? PrivateFiles.write(text.utf8, to: path, mode: 0o644)
    }
  }
}
