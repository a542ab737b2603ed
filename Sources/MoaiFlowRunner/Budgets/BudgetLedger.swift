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

  package init(_ json: StateValue) {
    (used, raisedTo) = (json.at("used").quantity, json.at("raised_to").quantity)
    for field in json.at("reserved").objectValue?.fields ?? [] { holds[field.name.string] = field.value.quantity }
  }

  package var json: StateValue {
    let reserved = holds.reduce(StateObject.empty) { $0.setting(UTF8String($1.key), to: .int($1.value)) }
    return ["used": .int(used), "raised_to": .int(raisedTo), "reserved": .object(reserved)]
  }
}
