import MoaiFlow

extension RunJudge {
  /// After every entry there are the tasks, the messages and the proposals that the model has, each in the state that it says.
  mutating func judgeTables(at revision: Revision, _ chronicle: Chronicle) {
    let (replay, model) = (chronicle.replay, chronicle.model)
    let tasks = Dictionary(uniqueKeysWithValues: model.tasks.filter { !$0.isForgotten }.map { ($0.id, $0.state) })
    if let task = RunJudge.firstDifference(replay.taskStates, tasks) {
      violation(
        "§9.1",
        "task \(task) after entry \(revision): it is \(RunJudge.word(replay.taskStates[task])), expected is "
          + RunJudge.word(tasks[task]))
    }
    for task in model.tasks where !task.isForgotten {
      let found = replay.notes(of: task.id)
      let expected = Array(task.notes.suffix(10))
      if found != expected {
        violation("§9.16", "task \(task.id) after entry \(revision) has the notes \(found), not \(expected)")
      }
    }
    let mail = Dictionary(grouping: model.mail, by: \.recipient).mapValues { Set($0.map(\.id)) }
    if let agent = RunJudge.firstDifference(replay.messages, mail) {
      let (found, expected) = (replay.messages[agent] ?? [], mail[agent] ?? [])
      violation(
        "§9.7",
        "the mailbox of \(agent) after entry \(revision) lacks \(expected.subtracting(found).sorted()), and has "
          + "\(found.subtracting(expected).sorted()) too many")
    }
    let proposals = Dictionary(
      uniqueKeysWithValues: model.proposals.filter { !$0.isForgotten }.map { ($0.id, $0.decision) })
    if let proposal = RunJudge.firstDifference(replay.decisions, proposals) {
      violation(
        "§8.2",
        "proposal \(proposal) after entry \(revision): it is \(RunJudge.word(replay.decisions[proposal])), expected is "
          + RunJudge.word(proposals[proposal]))
    }
  }

  private static func firstDifference<Key: Comparable, Value: Equatable>(
    _ found: [Key: Value], _ expected: [Key: Value]
  ) -> Key? {
    found == expected ? nil : Set(found.keys).union(expected.keys).filter { found[$0] != expected[$0] }.min()
  }

  private static func word(_ state: TaskState?) -> String { state?.rawValue ?? "gone" }

  private static func word(_ decision: Decision??) -> String {
    guard let decision else { return "gone" }
    return decision.map { "\($0)" } ?? "open"
  }
}
