import Foundation
import MoaiFlow

/// What a process knows about where it works: the input of ``Project/locate(_:)``.
package struct ProjectQuery: Sendable {
  package struct Start: Equatable, Sendable {
    package enum Source: Equatable, Sendable {
      /// `--project`
      case option
      case variable(String)
      case workingFolder
    }

    /// An absolute path without symbolic links.
    package let folder: String
    package let source: Source
  }

  /// The variables in which coding agents pass the project folder to MCP servers and hooks.
  package static let variables = ["CLAUDE_PROJECT_DIR", "CURSOR_PROJECT_DIR", "GEMINI_PROJECT_DIR"]

  /// The value of `--project`.
  package var option: String?
  package var environment: [String: String]
  /// An absolute path.
  package var workingFolder: String
  /// Set for the MCP server and the hooks, whose `--project` may come from a file that was committed in another clone.
  package var isForSession = false
  /// The working folder that a client reports in a hook's input. It takes precedence over the process's own.
  package var sessionFolder: String?

  package init(
    option: String? = nil, environment: [String: String] = ProcessInfo.processInfo.environment,
    workingFolder: String = FileManager.default.currentDirectoryPath
  ) {
    self.option = option
    self.environment = environment
    self.workingFolder = workingFolder
  }

  /// The first usable start. Adds a remark for each one that it ignores.
  func start(_ remarks: inout [String]) -> Start? {
    for (path, source) in candidates {
      guard let start = resolve(path, source, &remarks) else { continue }
      guard source == .option, isForSession, let own = allStarts.first(where: { $0.source != .option }),
        isInAnotherClone(start, than: own)
      else { return start }
      remarks.append(
        "--project: \(path) is not the same repository as \(own.folder) and is ignored; use --data to choose any folder"
      )
      return own
    }
    return nil
  }

  var allStarts: [Start] {
    var ignored: [String] = []
    return candidates.compactMap { resolve($0.path, $0.source, &ignored) }
  }

  private var candidates: [(path: String, source: Start.Source)] {
    var candidates: [(path: String, source: Start.Source)] = option.map { [($0, .option)] } ?? []
    for variable in ProjectQuery.variables {
      if let path = environment[variable], !path.isEmpty { candidates.append((path, .variable(variable))) }
    }
    if let sessionFolder { candidates.append((sessionFolder, .workingFolder)) }
    return candidates + [(workingFolder, .workingFolder)]
  }

  /// Whether `--project` names another clone than the one that the session works in.
  ///
  /// A client's variable is proof of where the session works. A working folder is not: any program may start the MCP
  /// server with `--project` from anywhere. It counts only if that checkout's own client files contain the option.
  private func isInAnotherClone(_ named: Start, than own: Start) -> Bool {
    guard let theirs = GitCheckout(containing: named.folder), let ours = GitCheckout(containing: own.folder),
      !HomeFolder.isInside(theirs.root, environment), !HomeFolder.isInside(ours.root, environment),
      !PathName.same(theirs.commonFolder, ours.commonFolder)
    else { return false }
    // A nested repository may share the swarm of the project around it.
    var search = ProjectSearch(from: own.folder)
    var other = ProjectSearch(from: named.folder)
    if let shared = search.next()?.dataFolder, shared == other.next()?.dataFolder { return false }
    if case .variable = own.source { return true }
    guard let option else { return false }
    let scope = SetupScope(root: ours.root, isForUser: false, launcher: .onPath, environment: environment)
    return CodingAgent.all.flatMap { $0.files(scope) }.contains {
      SmallFile.text(PathName.of($0.name, in: ours.root))?.contains(option) ?? false
    }
  }

  private func resolve(_ path: String, _ source: Start.Source, _ remarks: inout [String]) -> Start? {
    let name =
      switch source {
      case .option: "--project"
      case .variable(let variable): variable
      case .workingFolder: "the working folder"
      }
    guard !path.isEmpty else {
      remarks.append("\(name) does not name a folder and is ignored")
      return nil
    }
    let expanded = HomeFolder.expanding(path, home: environment["HOME"], in: workingFolder)
    let absolute = PathName.absolute(expanded, from: workingFolder)
    let problem: String
    switch FileKind(at: absolute) {
    case .folder:
      if let folder = FileKind.real(absolute) { return Start(folder: folder, source: source) }
      problem = "has a name that is not UTF-8"
    case .none, .lostLink: problem = "is not on this machine"
    case .file, .other: problem = "is not a folder"
    case .hidden(let reason): problem = "cannot be read (\(reason))"
    }
    remarks.append("\(name): \(path) \(problem) and is ignored")
    return nil
  }
}
