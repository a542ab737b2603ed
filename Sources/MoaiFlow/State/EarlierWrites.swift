import MoaiCRDT

/// What the earlier writes of an entry do to a key that a later one of them writes as a whole. Its writer has seen them
/// (rule §4.3), though no revision holds them yet.
struct EarlierWrites {
  /// The key's type after them; nil: it is absent.
  private(set) var type: CRDTType?
  /// Whether nothing is left of what was there before the entry.
  private(set) var isNew = false
  /// Whether they deleted what was there at some base: the key lives on if it was written since.
  private(set) var mayBeNew = false
  /// What they wrote or removed since the key was new.
  private(set) var parts: Set<Part> = []
  /// What they counted; nil: that depends on what the counter holds when the entry is applied.
  private(set) var count: Int64? = 0

  /// - Parameter type: that of the key before the entry; nil: it is absent.
  init(type: CRDTType?) { self.type = type }

  /// Costs the operations of the write.
  mutating func note(_ write: KeyWrite) {
    switch write.content {
    case .delete where write.base == nil:
      self = EarlierWrites(type: nil)
      isNew = true
      return
    case .delete:
      mayBeNew = true
      count = nil
    case .value(let written, _): type = type ?? written
    case .operations(let operations):
      if operations.contains(where: { $0.creates }) { type = type ?? write.declaredType ?? operations.first?.type }
    case .patch: break
    }
    for operation in write.operations { note(operation) }
  }

  private mutating func note(_ operation: StateOperation) {
    switch operation {
    case .increment(let amount):
      let sum = count?.addingReportingOverflow(amount)
      count = sum.flatMap { $0.overflow ? nil : $0.partialValue }
    // An entry has one author, so a counter that is new holds nothing but his share.
    case .share(let share): count = isNew ? share : nil
    case .add(let element), .remove(let element): parts.insert(.element(element))
    case .put(let field, _), .removeField(let field): parts.insert(.field(field))
    case .assign: break
    }
  }
}
