import MoaiCRDT
package import MoaiFlow

/// The account of one budget.
///
/// A reservation counts as used from the moment it is made. Settling replaces it with the true cost. A runner that crashes
/// therefore leaves its whole reservation charged, and unknown cost never counts as zero.
package struct BudgetLedger: Equatable, Sendable {
  /// The true cost of settled turns, and the reservations of all others.
  package private(set) var used: Int64 = 0
  /// The total that a person has agreed to. It counts if it is more than the runner's own limit.
  package var raisedTo: Int64 = 0
  /// The open reservations, by the agent that holds each.
  package private(set) var holds: [String: Int64] = [:]

  package init() {}

  package func available(of limit: Int64) -> Int64 { max(0, max(limit, raisedTo) - used) }

  package mutating func reserve(_ amount: Int64, for holder: String) {
    used = min(used + amount, Amount.largest)
    holds[holder] = amount
  }

  /// - Parameter cost: nil if it is unknown.
  package mutating func settle(_ reserved: Int64, cost: Int64?, for holder: String) {
    used = min(max(0, used + (cost ?? reserved) - reserved), Amount.largest)
    holds[holder] = nil
  }

  /// Stops waiting for a holder that has crashed. Its reservation stays charged.
  package mutating func abandon(_ holder: String) { holds[holder] = nil }

  private var reserved: StateObject {
    get { holds.reduce(.empty) { $0.setting(UTF8String($1.key), to: .int($1.value)) } }
    set { holds = Dictionary(newValue.fields.map { ($0.name.string, $0.value.quantity) }) { $1 } }
  }

  private init(used: Int64) { self.used = used }

  /// Rejects a ledger without a valid amount, which must not count as nothing spent.
  package static let form = JSONRecord<BudgetLedger>(.field("used", \.used, .integer(in: Int64(0)...Amount.largest))) {
    BudgetLedger(used: $0)
  }
  .adding(\.raisedTo) { .field("raised_to", $0, .integer(in: Int64(0)...2 * Amount.largest), else: 0) }
  .adding(\.reserved) { .field("reserved", $0, .object, else: .empty) }
}
