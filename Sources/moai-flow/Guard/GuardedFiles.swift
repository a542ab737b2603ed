import MoaiFlow
import MoaiFlowWorkspace

/// Paths, grouped by the swarms that may have reserved them.
///
/// A file is checked in the caller's swarm, and in the swarm of its own project if that is another one. Git runs the commit
/// hook of a monorepo in the top folder, for example, while the swarm belongs to a subfolder.
struct GuardedFiles {
  private(set) var groups: [(target: TargetOptions, files: [ProjectFile])] = []
  /// The paths that no swarm can decide about, because neither they nor the caller are in a project.
  private(set) var withoutProject: [String] = []

  init(_ paths: [String], from folder: String, _ target: TargetOptions) {
    let root = target.projectRoot
    var own: [ProjectFile] = []
    var others: [String: [ProjectFile]] = [:]
    var projects: [String: Project] = [:]
    for path in paths {
      var file = root.flatMap { ProjectFile(path, from: folder, in: $0) }
      if root == nil || target.namedBy == nil, let parent = GuardedFiles.existingFolder(around: path, from: folder) {
        let project = projects[parent] ?? Project.locate(ProjectQuery(option: parent))
        projects[parent] = project
        let inProject = project.root.flatMap { ProjectFile(path, from: folder, in: $0) }
        if target.namedBy == nil, project.hasOwnDataFolder, project.dataFolder != target.locatedProject.dataFolder {
          if let inProject, let root = project.root { others[root, default: []].append(inProject) }
          // A caller without a project swarm has nothing else to check.
          if !target.locatedProject.hasOwnDataFolder { continue }
        } else if root == nil {
          file = inProject
        }
      }
      if let file { own.append(file) } else if root == nil { withoutProject.append(path) }
    }
    if !own.isEmpty { groups.append((target, own)) }
    for (root, files) in others.sorted(by: { $0.key < $1.key }) {
      var other = target
      // Both are set: `--data` selects the swarm whichever clone the session is in, and `--project` gives the root.
      (other.data, other.project) = (Project.locate(ProjectQuery(option: root)).dataFolder, root)
      groups.append((other, files))
    }
  }

  private static func existingFolder(around path: String, from folder: String) -> String? {
    guard let file = ProjectFile.resolve(PathName.absolute(path, from: folder)) else { return nil }
    return PathName.ancestry(of: file).first { FileKind(at: $0) == .folder }
  }
}
