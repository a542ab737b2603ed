import MoaiCRDT
import MoaiFlow

/// A whole value for a key that the same request wrote before (rules §4.3, §4.4).
extension RunJudge {
  /// - Parameter writes: the entry's writes of the key so far, with the one that is judged at the end.
  static func misunderstanding(of value: StateValue, after writes: [KeyWrite], _ model: PlainModel) -> String? {
    guard let last = writes.last, case .value(let type, let steps) = last.content, type != .register,
      let base = last.base ?? last.condition
    else { return nil }
    // One of another type is refused, and with it the entry.
    if writes.contains(where: { $0.steps.contains { $0.type != type } }) { return nil }
    let past = model.past(of: last.key, at: base)
    // What was written against another incarnation may not fit this one.
    if let past, past.type != type { return nil }
    var shown = past?.value
    for write in writes {
      switch write.content {
      case .delete: shown = nil
      // It brings the key into being, also with nothing in it.
      case .value: shown = shown ?? (type == .set ? [] : type == .map ? [:] : 0)
      case .operations, .patch: break
      }
      // What an agent's share comes to depends on the one that he has.
      if write.steps.contains(where: { if case .share = $0 { true } else { false } }) { return nil }
      for operation in write.steps { shown = shown.applying(operation) }
    }
    let wanted = if case .array(let elements) = value { StateValue.array(Set(elements).sorted()) } else { value }
    return shown == wanted
      ? nil : "\(value) became \(steps), which leave \(shown.map { "\($0)" } ?? "nothing")"
  }
}

extension KeyWrite {
  fileprivate var steps: [StateOperation] {
    switch content {
    case .operations(let steps), .value(_, let steps): steps
    case .delete, .patch: []
    }
  }
}

extension StateValue? {
  /// What somebody sees who is alone with the key.
  fileprivate func applying(_ operation: StateOperation) -> StateValue {
    switch operation {
    case .increment(let amount): .int((self?.intValue ?? 0) &+ amount)
    case .share(let share): .int(share)
    case .add(let element): .array(Set((self?.arrayValue ?? []) + [element]).sorted())
    case .remove(let element): .array((self?.arrayValue ?? []).filter { $0 != element })
    case .put(let field, let value): .object((self?.objectValue ?? .empty).setting(field, to: value))
    case .removeField(let field): .object((self?.objectValue ?? .empty).removing(field))
    case .assign(let value): value
    }
  }
}
