import MoaiCRDT
import MoaiFlow

/// The three synchronized copies of test_copies.py.
struct DriverCopies {
  private let counter: SynchronizedCopy<Int>
  private let set: SynchronizedCopy<Set<StateValue>>
  private let map: SynchronizedCopy<[UTF8String: StateValue]>

  init(_ state: StateSynchronizer) async throws {
    counter = try await state.copy(of: "counter", as: Int.self)
    set = try await state.copy(of: "set", as: Set<StateValue>.self)
    map = try await state.copy(of: "map", as: [UTF8String: StateValue].self)
  }

  func edit(_ name: String, by amount: Int64) async throws {
    try await counter.edit { $0 += Int(amount) }
    try await set.edit { $0.formSymmetricDifference([StateValue(name)]) }
    try await map.edit { $0[UTF8String(name)] = .int(($0[UTF8String(name)]?.intValue ?? 0) + amount) }
  }

  func read() async throws -> StateValue {
    let fields = try await StateObject(map.value.map { ($0.key, $0.value) })
    return try await ["counter": .int(Int64(counter.value)), "set": .array(set.value.sorted()), "map": .object(fields)]
  }
}
