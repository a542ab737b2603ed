import MoaiCRDT
import MoaiFlow

// Applies one write to one key of the reference model.
extension PlainModel {
  mutating func apply(_ write: KeyWrite, by writer: inout Writer) throws(PlainVerdict.Reason) {
    let policy = policy(of: write.key)
    if let writers = policy?.writers, writer.agent != .coordinator,
      !writers.contains(where: { PlainModel.matches($0.text.string, writer.agent.name.string) })
    {
      throw .notAllowed
    }
    if let patch = write.document {
      if let plain = try plainWrite(for: patch, of: write) { try apply(plain, by: &writer) }
      return
    }
    if let condition = write.condition, condition != keys[write.key]?.revision ?? 0 { throw .conditionFailed }
    let base = write.base ?? write.condition ?? revision
    if base > revision { throw .futureBase }
    // A condition reaches further: that a key has still the revision can be told without history.
    if write.base != nil, base < horizon, writer.delta == nil { throw .baseTrimmed }
    // Offline a key takes a number for its creation, whether or not it is used.
    let first = writer.number
    writer.number += 1
    let replica = writer.delta.flatMap { replicas[$0.replica] }
    if replica?.isGone(write.key, nil, first + write.plainOperations) ?? false {
      writer.number += write.plainOperations
      return
    }
    var operations: [StateOperation]
    var valueType: CRDTType?
    switch write.content {
    case .delete:
      delete(write.key, by: writer, seenUpTo: write.base)
      return
    case .operations(let list): operations = list
    case .value(let type, let list): (valueType, operations) = (type, list)
    case .patch: operations = []
    }
    operations =
      replica.map { replica in
        operations.enumerated().map { $1.withoutEffect(in: replica, on: write.key, as: first + 1 + UInt64($0)) }
      } ?? operations
    let held = keys[write.key]?.type ?? policy?.type
    let type = held ?? valueType ?? write.declaredType ?? operations.first?.type ?? .register
    let asked = [valueType, write.declaredType].compactMap { $0 } + operations.map(\.type)
    if asked.contains(where: { $0 != type }) { throw .typeMismatch }
    if let strategy = write.strategy, let fixed = keys[write.key]?.strategy ?? policy?.strategy, strategy != fixed {
      if keys[write.key] != nil || policy?.strategy != nil { throw .strategyMismatch }
    }
    func size(of key: Key) -> Int { key.type == .counter ? 20 : key.value.encodedSize }
    let allowedSize = rules.contains(.shrinksOversizedValues) ? keys[write.key].map(size) ?? 0 : 0
    if keys[write.key] == nil {
      let comesIntoBeing = valueType != nil || operations.contains { $0.bringsIntoBeing }
      guard comesIntoBeing else { return }
      keys[write.key] = Key(
        type: type, strategy: policy?.strategy ?? write.strategy ?? .lww, created: revision,
        creator: writer.delta.map { Dot($0.replica, first) })
    }
    let sum = keys[write.key]?.exactSum ?? 0
    for operation in operations {
      try apply(operation, to: write.key, by: writer, base: base)
      writer.number += 1
    }
    writer.number = first + 1 + UInt64(operations.count)
    try spend(write.key, from: sum, by: writer, policy)
    if let key = keys[write.key], size(of: key) > max(settings.limits.valueBytes, allowedSize) { throw .valueTooLarge }
  }

  private mutating func apply(
    _ operation: StateOperation, to name: StateKey, by writer: Writer, base: Revision
  ) throws(PlainVerdict.Reason) {
    guard var key = keys[name] else { return }
    let revision = revision
    let author = writer.agent
    func isVisible(_ write: Standing) -> Bool {
      write.entered <= base || write.entered == revision || writer.hasSeen(write.offline)
    }
    func replace(_ part: Part, with value: StateValue?) throws(PlainVerdict.Reason) {
      key.standing.removeAll { $0.part == part && isVisible($0) }
      guard let value else { return }
      if key.standing.count(where: { $0.part == part }) >= settings.limits.siblings { throw .tooManySiblings }
      key.standing.append(
        Standing(
          part: part, value: value, agent: author, timestamp: writer.timestamp, entered: revision,
          offline: writer.delta.map { Dot($0.replica, writer.number) }))
    }
    switch operation {
    case .increment(let amount):
      let (share, overflow) = (key.shares[author] ?? 0).addingReportingOverflow(amount)
      if overflow { throw .counterOverflow }
      key.shares[author] = share
    case .share(let share): key.shares[author] = share
    case .add(let element): try replace(.element(element), with: .null)
    case .remove(let element): try replace(.element(element), with: nil)
    case .put(let field, let value): try replace(.field(field), with: value)
    case .removeField(let field): try replace(.field(field), with: nil)
    case .assign(let value): try replace(.whole, with: value)
    }
    if Int64(exactly: key.exactSum) == nil { throw .counterOverflow }
    if key.type == .counter {
      key.counted.append((author, revision, writer.delta.map { Dot($0.replica, writer.number) }))
    }
    keys[name] = key
  }

  /// Without a base the key goes; with one only what was there then, and a counter on which another agent has counted
  /// since stays as it is.
  private mutating func delete(_ name: StateKey, by writer: Writer, seenUpTo base: Revision?) {
    guard let base, var key = keys[name] else {
      keys[name] = nil
      return
    }
    let revision = revision
    let isKnown = key.created <= base || key.created == revision || writer.hasSeen(key.creator)
    guard isKnown || writer.delta != nil && rules.contains(.deletesSeenOfflineWrites) else { return }
    if key.type == .counter {
      let isUnseen = key.counted.contains {
        $0.agent != writer.agent && $0.revision > base && $0.revision != revision
          && !(rules.contains(.deletesSeenOfflineWrites) && writer.hasSeen($0.offline))
      }
      if isKnown, !isUnseen { keys[name] = nil }
      return
    }
    key.standing.removeAll { $0.entered <= base || $0.entered == revision || writer.hasSeen($0.offline) }
    keys[name] = key.standing.isEmpty && (isKnown || key.type == .register) ? nil : key
  }

  /// A counter must not have moved across a bound, nor into what is reserved; a replica first uses up its own rights.
  private mutating func spend(
    _ name: StateKey, from sum: Int128, by writer: Writer, _ policy: KeyPolicy?
  ) throws(PlainVerdict.Reason) {
    guard let key = keys[name], key.type == .counter else { return }
    var step = key.exactSum - sum
    if let replica = writer.delta?.replica, var right = key.rights[replica] {
      if step < 0 {
        let used = min(Int128(right.down), -step)
        right.down -= Int64(used)
        step += used
      } else {
        let used = min(Int128(right.up), step)
        right.up -= Int64(used)
        step -= used
      }
      keys[name]?.rights[replica] = right.isEmpty ? nil : right
    }
    let down = keys[name]?.rights.values.reduce(Int128(0)) { $0 + Int128($1.down) } ?? 0
    let up = keys[name]?.rights.values.reduce(Int128(0)) { $0 + Int128($1.up) } ?? 0
    let whole = key.exactSum - sum
    if step < 0, let minimum = policy?.bounds.minimum, key.exactSum - down < Int128(minimum) { throw .boundExceeded }
    if step > 0, let maximum = policy?.bounds.maximum, key.exactSum + up > Int128(maximum) { throw .boundExceeded }
    if whole < 0, let minimum = policy?.bounds.minimum, key.exactSum < Int128(minimum) { throw .boundExceeded }
    if whole > 0, let maximum = policy?.bounds.maximum, key.exactSum > Int128(maximum) { throw .boundExceeded }
  }

  /// A pattern in which `*` is any run of characters.
  static func matches(_ pattern: String, _ name: String) -> Bool {
    let pattern = Array(pattern.utf8)
    let name = Array(name.utf8)
    var reachable: Set<Int> = [0]
    for byte in pattern {
      if byte == UInt8(ascii: "*") {
        if let first = reachable.min() { reachable = Set(first...name.count) }
      } else {
        reachable = Set(reachable.filter { $0 < name.count && name[$0] == byte }.map { $0 + 1 })
      }
    }
    return reachable.contains(name.count)
  }
}

extension KeyWrite {
  /// How many numbers it takes offline, beside the first.
  fileprivate var plainOperations: UInt64 {
    switch content {
    case .delete, .patch: 0
    case .operations(let operations), .value(_, let operations): UInt64(operations.count)
    }
  }
}

extension StateOperation {
  fileprivate var bringsIntoBeing: Bool {
    switch self {
    case .remove, .removeField: false
    default: true
    }
  }
}
