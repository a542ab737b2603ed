import MoaiCRDT

/// Turns a write as it was asked for into the operations of a delta, by what the replica shows.
struct ReplicaPlanner {
  let state: ReplicaState

  /// One delta's writes. A write that changes nothing, such as deleting what is not there, is left out.
  func plan(_ requests: [WriteRequest]) throws(ReplicaError) -> [KeyWrite] {
    guard !requests.isEmpty else { throw .invalid(field: "/writes", "must have at least one write") }
    var writes: [KeyWrite] = []
    var seen: Set<StateKey> = []
    for (index, request) in requests.enumerated() {
      let field = requests.count == 1 ? "" : "/writes/\(index)"
      guard seen.insert(request.key).inserted else {
        throw .invalid(field: "\(field)/state_key", "\(request.key) appears twice; put its operations into one write")
      }
      guard request.check == nil else {
        throw .invalid(
          field: field, "an offline replica cannot check a value; run the transaction when you are connected")
      }
      guard request.document == nil else {
        throw .invalid(
          field: field, "an offline replica cannot write a document; merge the value when you are connected")
      }
      if let write = try plan(request, field: field) { writes.append(write) }
    }
    let numbers = writes.reduce(0) { $0 + $1.numbers }
    guard numbers <= UInt64(ReplicaDelta.numberLimit) else {
      throw .invalid(
        field: "/writes",
        "one write can have at most \(ReplicaDelta.numberLimit) operations and keys together, not \(numbers)")
    }
    let bytes = writes.reduce(0) { $0 + $1.approximateSize }
    guard bytes <= ReplicaDelta.byteLimit else {
      throw .invalid(
        field: "/writes",
        "one write can have at most \(ReplicaDelta.byteLimit) bytes, not \(bytes); split it into smaller writes")
    }
    let values = writes.lazy.flatMap(\.operations).reduce(0) { $0 + ($1.value?.valueCount ?? 0) }
    guard values <= ReplicaDelta.valueLimit else {
      throw .invalid(
        field: "/writes",
        """
        one write can have at most \(ReplicaDelta.valueLimit) JSON values, not \(values); split it into smaller \
        writes
        """)
    }
    return writes
  }

  private func plan(_ request: WriteRequest, field: String) throws(ReplicaError) -> KeyWrite? {
    guard request.base == nil, request.ifRevision == nil else {
      throw .invalid(
        field: "\(field)/\(request.base == nil ? "if_revision" : "base")",
        "a replica cannot write with a base revision: it always overwrites its local value")
    }
    let policy = state.settings.policy(for: request.key)
    if let policy, !policy.allows(state.agent) {
      throw .invalid(field: "\(field)/state_key", "the policy of \(request.key) does not let \(state.agent) write it")
    }
    if policy?.schema != nil, request.content != .delete {
      throw .invalid(field: "\(field)/state_key", StateRefusal.notValidated(request.key).description)
    }
    let view = state.view(of: request.key)
    let content: KeyWrite.Content
    switch request.content {
    case .share: throw .invalid(field: "\(field)/share", "a replica does not know its agent's share; use an increment")
    case .delete:
      guard view.type != nil else { return nil }
      return KeyWrite(key: request.key, content: .delete)
    case .operations(let operations):
      guard let first = operations.first else {
        throw .invalid(field: "\(field)/ops", "must have at least one operation")
      }
      let type = view.type ?? policy?.type ?? request.type ?? first.type
      for (index, operation) in operations.enumerated() {
        guard operation.type == type else { throw .typeMismatch(request.key, holds: type, asked: operation.type) }
        if case .share = operation {
          throw .invalid(field: "\(field)/ops/\(index)", "a replica does not know its agent's share; use an increment")
        }
        if let value = operation.value { try check(value, field: "\(field)/ops/\(index)", isPart: type != .register) }
      }
      if view.type == nil, !operations.contains(where: \.creates) { return nil }
      content = .operations(operations)
    case .value(let value, let replacing):
      try check(value, field: "\(field)/value")
      let type = view.type ?? policy?.type ?? request.type ?? .register
      if let asked = request.type, asked != type { throw .typeMismatch(request.key, holds: type, asked: asked) }
      content = .value(type, try operations(showing: value, type, view, replacing: replacing, field: field))
    }
    let write = KeyWrite(
      key: request.key, content: content, declaredType: view.type == nil ? request.type : nil,
      strategy: view.type == nil ? request.strategy : nil)
    try checkRights(write, policy)
    if let refusal = policy?.merge.refusal(of: write, replacing: { view.reading()?.value }) {
      throw .invalid(field: field, refusal.description)
    }
    return write
  }

  /// The operations that write a whole value over the replica's view (rule §4.4). Omitted parts are removed only if
  /// `replacing` is true.
  private func operations(
    showing value: StateValue, _ type: CRDTType, _ view: ReplicaView, replacing: Bool, field: String
  ) throws(ReplicaError) -> [StateOperation] {
    if type == .register { return [.assign(value)] }
    guard let whole = WholeValue(value, as: type) else {
      throw .invalid(field: "\(field)/value", WholeValue.mismatchMessage(for: type))
    }
    if case .int(let number) = value {
      let (step, overflows) = number.subtractingReportingOverflow(view.type == .counter ? view.sum : 0)
      guard !overflows else { throw .invalid(field: "\(field)/value", "the difference does not fit in 64 bits") }
      return [.increment(step)]
    }
    let removable: [Part] = replacing && view.type == type ? view.parts.filter { $0 != .whole } : []
    return whole.operations(removing: removable) { part in
      guard let shown = view.shown(part) else { return nil }
      return type == .set ? StateValue.null : shown
    }
  }

  /// A step towards a bound needs a right that was reserved online (rule §4.6).
  private func checkRights(_ write: KeyWrite, _ policy: KeyPolicy?) throws(ReplicaError) {
    guard let bounds = policy?.bounds, bounds.isBounded else { return }
    let step = write.operations.step
    let right = state.rights[write.key] ?? CounterRight()
    if bounds.minimum != nil, step < 0, -step > Int128(right.down) { throw .noRights(write.key, has: right) }
    if bounds.maximum != nil, step > 0, step > Int128(right.up) { throw .noRights(write.key, has: right) }
  }

  private func check(_ value: StateValue, field: String, isPart: Bool = false) throws(ReplicaError) {
    // A delta must fit into one request, so an operation's value has the default limit in every swarm.
    var limits = ValueLimits(encodedBytes: min(state.settings.limits.valueBytes, ValueLimits.default.encodedBytes))
    if isPart { limits.depth -= 1 }
    do { try limits.check(value) } catch { throw .invalid(field: field, "\(error)") }
  }
}

extension StateValue {
  /// The value and all that are in it.
  fileprivate var valueCount: Int {
    switch self {
    case .null, .bool, .int, .double, .string: 1
    case .array(let values): values.reduce(1) { $0 + $1.valueCount }
    case .object(let object): object.fields.reduce(1) { $0 + $1.value.valueCount }
    }
  }
}
