import MoaiCRDT
import MoaiFlow
import MoaiFlowHub
import MoaiFlowRunner

/// Gives a hub the runs in its data folder.
struct FolderRunArchive: RunArchive {
  let dataFolder: String

  func runs(of swarm: SwarmName, limit: Int) -> [StateValue] {
    AttemptFolder(of: swarm, in: dataFolder).list(limit: limit).map(\.json)
  }

  func run(_ id: String, of swarm: SwarmName, from offset: Int) -> (run: StateValue, entries: [StateValue], next: Int)?
  {
    let folder = AttemptFolder(of: swarm, in: dataFolder)
    guard let record = folder.record(of: id) else { return nil }
    let page = folder.transcript(of: id, from: offset)
    return (record.json, page.entries, page.next)
  }
}
