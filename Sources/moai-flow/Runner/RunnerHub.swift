import Foundation
import MoaiFlow
import MoaiFlowClient
import MoaiFlowRunner
import MoaiFlowWorkspace

/// The swarm of a `run` or `land` command. For a data folder, it starts a hub and restarts it if it dies.
///
/// The hub must start before any agent. One that an agent started would be killed with the agent's other processes.
final class RunnerHub: Sendable {
  let swarm: HubSwarm
  /// Variables that point an agent's `moai-flow` commands at the same swarm.
  let environment: [String: String]
  private let supervision: Task<Void, Never>?

  init(_ target: TargetOptions) async throws {
    let name = try target.swarmName()
    if let url = try target.hubURL() {
      swarm = try await target.client(of: url).swarm(name)
      (environment, supervision) = (["MOAI_FLOW_HUB": url, "MOAI_FLOW_SWARM": "\(name)"], nil)
    } else {
      let token = TargetOptions.value(target.token, or: "MOAI_FLOW_TOKEN")
      let folder = try FolderHub(folder: try target.namedFolder(), token: token, idleExit: "10m")
      swarm = try await folder.client().swarm(name)
      environment = ["MOAI_FLOW_DATA": folder.path, "MOAI_FLOW_SWARM": "\(name)"]
      supervision = Task { await folder.supervise() }
    }
    // A wrong address, token or swarm name should fail now, and not after the runner's retries.
    _ = try await swarm.status()
  }

  /// The same as ``environment``, as options.
  var options: [String] {
    environment.sorted { $0.key < $1.key }.flatMap {
      ["--" + $0.key.dropFirst("MOAI_FLOW_".count).lowercased(), $0.value]
    }
  }

  /// Gives a repository a data folder of its own inside git's folder, unless it has a swarm. No tracked file changes.
  static func createProjectSwarm(_ target: TargetOptions, in repository: ProjectRepository) throws(Failure) {
    guard target.namedBy == nil, target.locatedProject.origin == .user else { return }
    let folder = Project.repositoryDataFolder(for: repository.checkout.root, in: repository.checkout)
    guard mkdir(folder, 0o700) == 0 || errno == EEXIST else {
      throw Failure(.engine, "cannot create \(folder); check the permissions of its parent folder")
    }
    CurrentProject.forget()
  }

  /// All repositories without a swarm of their own share the per-user swarm, so its tasks may belong to any of them.
  static func requireProjectSwarm(_ target: TargetOptions) throws(Failure) {
    guard target.namedBy == nil, target.locatedProject.origin == .user else { return }
    throw Failure(
      .usage,
      "this repository has no swarm to take tasks from; pass a plan file, as in 'moai-flow run plan.md'. To use an existing swarm instead, pass --data or --hub"
    )
  }

  deinit { supervision?.cancel() }
}
