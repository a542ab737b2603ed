import MoaiCRDT
import MoaiFlow

/// Checks that the transfers of a ``BankWorld`` are serializable, and that each counts once.
///
/// A transfer appends itself to a ledger in the entry that commits it. The history is serializable if running the
/// transfers one by one, in the ledger's order, gives each the balances that it has read.
package struct BankHistory: Sendable {
  package struct Transfer: Codable, Sendable, Hashable {
    /// All runs of one transaction have the same number.
    package let number: Int
    package let from: String
    package let to: String
    /// The balances that the committed run has read, by account.
    package let seen: [String: Int]

    package init(number: Int, from: String, to: String, seen: [String: Int]) {
      self.number = number
      self.from = from
      self.to = to
      self.seen = seen
    }
  }

  /// The transactions that were reported as committed.
  package var committed: Set<Int> = []
  /// The transactions that were reported as not committed.
  package var refused: Set<Int> = []

  package init() {}

  /// Empty if the history is right.
  package func faults(of ledger: [Transfer], from opening: [String: Int], to closing: [String: Int]) -> [String] {
    var faults: [String] = []
    var balances = opening
    var done: Set<Int> = []
    for transfer in ledger {
      if !done.insert(transfer.number).inserted { faults.append("transfer \(transfer.number) was committed twice") }
      if transfer.seen.contains(where: { balances[$0.key] != $0.value }) {
        faults.append("transfer \(transfer.number) was committed with a stale read")
      }
      balances[transfer.from, default: 0] -= 1
      balances[transfer.to, default: 0] += 1
    }
    if balances != closing { faults.append("the balances do not follow from the ledger") }
    faults += committed.subtracting(done).sorted().map { "transfer \($0) was reported as committed, and is lost" }
    faults += refused.intersection(done).sorted().map { "transfer \($0) was reported as refused, and was committed" }
    return faults
  }
}
