import Foundation
import MoaiFlow

/// The document of test_typed_document.py.
struct TypedSheet: Codable {
  enum Role: String, Codable { case api, docs }

  enum Status: Codable {
    case open
    case failed(reason: String)
  }

  struct Card: Codable, Identifiable {
    var id = UUID()
    var due = Date()
  }

  var status = Status.open
  var hours: [Role: Int] = [:]
  var cards: [UUID: Card] = [:]
  var seen: Set<UUID> = []
  var link: URL?
  var blob = Data()
  @Summed var cost: Decimal = 0
  @Summed var took = Duration.zero

  /// Edits every field through two documents at once, and returns the result as Swift reads it.
  static func edit(in state: StateSynchronizer) async throws -> StateValue {
    let first = try await state.shared("sheet", initial: TypedSheet())
    let second = try await state.shared("sheet", initial: TypedSheet())
    let card = Card()
    try first.edit { sheet in
      try second.edit { $0.cost += Decimal(1) / 10 }
      sheet.cost += Decimal(1) / 10
      sheet.took += .milliseconds(10_500)
      sheet.status = .failed(reason: "swift")
      sheet.hours[.api, default: 0] += 1
      sheet.cards[card.id] = card
      sheet.seen.formSymmetricDifference(sheet.cards.keys)
      sheet.link = URL(string: "https://example.org/a")
      sheet.blob.append(0xFF)
    }
    try await second.close()
    try await first.close()
    return try StateValue(encoding: first.value)
  }
}
