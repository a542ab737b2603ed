import MoaiCRDT
import MoaiFlow

extension RunJudge {
  /// Whether an entry merges a counter value that its agent sent to a full sync (rule §5.2).
  ///
  /// The ID of such an entry names the base and the previous merge. The increments along that chain must lead from the
  /// value at the base to a value that the agent sent.
  func isCounterAnswer(at index: Int, _ chronicle: Chronicle) -> Bool {
    let entry = chronicle.entries[index].entry
    guard entry.via == .coordinator else { return false }
    return seen.commands.values.contains { command in
      guard command.request.via == .coordinator, command.request.author == entry.author,
        case .write(let writes) = command.request.body, let write = writes.first, let base = write.base,
        case .value(.int(let answered), _) = write.content
      else { return false }
      var chain = [index]
      while let last = chain.last, last >= 0,
        let previous = (0...last).first(where: {
          chronicle.entries[last].entry.id
            == CommandID(merging: write.key, of: entry.author, base: base, after: Revision($0))
        })
      {
        chain.append(previous - 1)
      }
      guard chain.count > 1 else { return false }
      var sum = Int128(chronicle.model.history[write.key]?.last { $0.revision <= base.number }?.value?.intValue ?? 0)
      for link in chain where link >= 0 {
        // The key had another type for a while, so the sum proves nothing.
        guard let amount = chronicle.entries[link].entry.increment else { return true }
        sum += Int128(amount)
      }
      return sum == Int128(answered)
    }
  }
}

extension Entry {
  fileprivate var increment: Int64? {
    guard case .state(.write(let writes)) = command else { return nil }
    switch writes.first?.content {
    case .operations(let operations), .value(_, let operations):
      return if case .increment(let amount)? = operations.first { amount } else { nil }
    default: return nil
    }
  }
}
