import ArgumentParser

/// `moai-flow state`: shared values.
struct State: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "state", abstract: "Read, write and watch shared state.",
    discussion: """
      Example:
        moai-flow state incr requests 3 --data ./swarm-data --agent alice
        moai-flow state get requests --data ./swarm-data
      """,
    subcommands: [
      StateGet.self, StateSet.self, StateIncrement.self, StateAdd.self, StateRemove.self, StatePut.self,
      StateMerge.self, StateUpdate.self, StateEdit.self, StateConflicts.self, StateSettle.self, StateDelete.self,
      StateList.self, StateWatch.self, StateChanges.self, StateSync.self, StateHistory.self,
      StateExplain.self, StateRewind.self,
    ])
}
