import MoaiCRDT
import MoaiFlow

extension RunJudge {
  /// Whether an entry merges an answer without a base into a key that was absent at the entry's base (rule §5.10).
  func isFirstAnswer(at index: Int, _ chronicle: Chronicle) -> Bool {
    let entry = chronicle.entries[index].entry
    guard entry.via == .coordinator, case .state(.write(let stored)) = entry.command, let write = stored.first
    else { return false }
    if let base = write.base, let history = chronicle.model.history[write.key] {
      // The entry that creates a key may also be the one that expires its previous incarnation.
      let wasAbsent = history.last { $0.revision <= base }?.value == nil
      let precedesSync = chronicle.entries.dropFirst(Int(base)).first?.entry.via == .coordinator
      guard wasAbsent || precedesSync else { return false }
    }
    return seen.commands.values.contains { command in
      guard command.request.via == .coordinator, command.request.author == entry.author,
        case .write(let answered) = command.request.body
      else { return false }
      return answered.first?.key == write.key && answered.first?.base == nil
    }
  }
}
