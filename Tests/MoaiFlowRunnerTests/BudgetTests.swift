import MoaiFlow
import MoaiFlowRunner
import Testing

@Suite struct BudgetTests {
  @Test("amounts are dollars unless they name tokens")
  func amounts() {
    #expect(Amount("20") == Amount(20_000_000, .dollars))
    #expect(Amount("$.5") == Amount(500_000, .dollars))
    #expect(Amount("1.5M tokens") == Amount(1_500_000, .tokens))
    for text in ["", "-1", "5k", "1e9", "nan", "20 euros", "99999999999999999999"] {
      #expect(Amount(text) == nil, "\(text)")
    }
  }

  @Test("unknown cost and a crash both leave the reservation charged")
  func ledger() {
    var ledger = BudgetLedger()
    for holder in ["cheap", "over", "silent", "crashed"] { ledger.reserve(10, for: holder) }
    ledger.settle(10, cost: 1, for: "cheap")
    ledger.settle(10, cost: 12, for: "over")
    ledger.settle(10, cost: nil, for: "silent")
    ledger.abandon("crashed")
    #expect(ledger.used == 33 && ledger.holds.isEmpty)
    #expect(ledger.available(of: 30) == 0)
    #expect((try? BudgetLedger.form.read(json: BudgetLedger.form.json(of: ledger))) == ledger)
  }
}
