import MoaiCRDT
import MoaiFlow
import MoaiFlowHub
import MoaiFlowRunner

/// Gives a hub the attempts in its data folder, and the report of the latest run.
struct FolderRunArchive: RunArchive {
  let dataFolder: String

  func runs(of swarm: SwarmName, limit: Int) -> [StateValue] {
    AttemptFolder(of: swarm, in: dataFolder).list(limit: limit).map(\.json)
  }

  func latestReport(in swarm: StateReader) async throws -> StateValue? {
    let state = RunnerState(swarm)
    guard let run = try await state.runs().first else { return nil }
    return try await RunReport(of: run, in: state).json
  }

  func run(_ id: String, of swarm: SwarmName, from offset: Int) -> (run: StateValue, entries: [StateValue], next: Int)?
  {
    let folder = AttemptFolder(of: swarm, in: dataFolder)
    guard let record = folder.record(of: id) else { return nil }
    let page = folder.transcript(of: id, from: offset)
    return (record.json, page.entries, page.next)
  }
}
