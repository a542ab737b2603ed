import HeapModule
import MoaiCRDT

/// The small number that represents an agent's name inside the core.
package typealias AgentIndex = UInt32

/// The names of the authors, by number.
///
/// Numbers are part of the state: replay gives the same ones. A comparison of agents for the last-write-wins order
/// goes by name, never by number. An ``AgentSweep`` frees the numbers that are no longer used.
struct Agents: Sendable {
  /// A free number has the journal's name.
  private var names: [AgentID] = []
  private(set) var numbers: [AgentID: AgentIndex] = [:]
  private var free = Heap<AgentIndex>()
  /// The revision of the sweep that found a number unused, if it has not been used since.
  private(set) var unusedSince: [AgentIndex: Revision] = [:]
  private var dirty: Set<AgentIndex> = []

  subscript(index: AgentIndex) -> AgentID { names[Int(index)] }

  func number(of name: AgentID) -> AgentIndex? { numbers[name] }

  func contains(_ number: UInt64) -> Bool {
    number < UInt64(names.count) && (free.isEmpty || numbers[names[Int(number)]] == AgentIndex(number))
  }

  /// O(1) for a known name. A new name takes the lowest free number.
  mutating func index(of name: AgentID) -> AgentIndex {
    if let known = numbers[name] {
      if !unusedSince.isEmpty { mark(known, unusedSince: nil) }
      return known
    }
    let index = free.popMin() ?? AgentIndex(names.count)
    if index < names.count { names[Int(index)] = name } else { names.append(name) }
    numbers[name] = index
    dirty.insert(index)
    return index
  }

  mutating func mark(_ index: AgentIndex, unusedSince revision: Revision?) {
    guard unusedSince[index] != revision else { return }
    unusedSince[index] = revision
    dirty.insert(index)
  }

  mutating func remove(_ index: AgentIndex) {
    numbers[self[index]] = nil
    names[Int(index)] = .journal
    unusedSince[index] = nil
    free.insert(index)
    dirty.insert(index)
  }
}

// A record is the name. A zero byte and the revision of `unusedSince` may follow.
extension Agents: CheckpointedTable {
  static let numbers = [CheckpointTable.agents]
  static let name = "agents"

  var recordCount: Int { numbers.count }

  mutating func save(into checkpoint: inout CheckpointDraft) -> Set<AgentIndex> {
    defer { dirty = [] }
    checkpoint.put(CheckpointTable.agents, changed: dirty) { index in
      guard contains(UInt64(index)) else { return nil }
      return self[index].bytes + (unusedSince[index].map { [0] + $0.bytes } ?? [])
    }
    return dirty
  }

  mutating func restore(_ changes: Set<AgentIndex>) { dirty.formUnion(changes) }

  mutating func markAllChanged() { dirty = Set(numbers.values) }

  mutating func load(
    _ position: CheckpointRecord.Position, from reader: inout ByteReader, _ reading: inout CheckpointReading
  ) throws(DecodingFailure) {
    let index = position.id.reduce(0) { $0 << 8 | AgentIndex($1) }
    guard position.id == index.bytes, index >= names.count, Int(index) - names.count <= Agents.widestGap else {
      throw reader.failure(.malformed("the agents are out of order"), "agents")
    }
    let bytes = reader.rest()
    let end = bytes.firstIndex(of: 0) ?? bytes.endIndex
    var text = ByteReader(text: Array(bytes[..<end]))
    let name = try text.agent("agents.name")
    guard numbers.updateValue(index, forKey: name) == nil else {
      throw reader.failure(.malformed("agent \(name) appears twice"), "agents")
    }
    free.insert(contentsOf: AgentIndex(names.count)..<index)
    names += repeatElement(.journal, count: Int(index) - names.count) + [name]
    guard end < bytes.endIndex else { return }
    var mark = ByteReader(Array(bytes[(end + 1)...]))
    let revision = Revision(clamping: try mark.bigEndian64("agents.unused_since"))
    try mark.finish("agents.unused_since")
    unusedSince[index] = revision
    reading.note(revision)
  }

  /// A sweep frees no number that would widen a gap beyond this, so a damaged record cannot exhaust the memory.
  static let widestGap = 1 << 16
}

extension AgentIndex: RecordID { var bytes: [UInt8] { .bigEndian(self) } }
