import Foundation
import MoaiCRDT
import MoaiFlowTesting
import Synchronization
import Testing

@testable import MoaiFlow

/// A document with a field of each kind of type that programs use.
struct Varied: Codable, Equatable, Sendable {
  enum Role: String, Codable, CaseIterable { case api, docs, ops }
  enum Status: Codable, Hashable {
    case open, done
    case failed(reason: String)
    case running(String, percent: Int?)
  }
  indirect enum Tree: Codable, Equatable, Sendable {
    case leaf(Int)
    case pair(Tree, Tree)
  }
  struct Cell: Codable, Hashable { var x = 0, y = 0 }
  struct Card: Codable, Equatable, Identifiable {
    var id: UUID
    var status = Status.open
    var hours: [Role: Int] = [:]
  }
  struct Flags: OptionSet, Codable { let rawValue: UInt8 }

  /// It is stored with a tag, as a union is in pydantic and TypeScript.
  enum Tagged: Codable, Equatable {
    case count(Int)
    case name(String)

    enum CodingKeys: CodingKey { case kind, value }

    init(from decoder: any Decoder) throws {
      let fields = try decoder.container(keyedBy: CodingKeys.self)
      let isCount = try fields.decode(String.self, forKey: .kind) == "count"
      self =
        try isCount
        ? .count(fields.decode(Int.self, forKey: .value)) : .name(fields.decode(String.self, forKey: .value))
    }

    func encode(to encoder: any Encoder) throws {
      var fields = encoder.container(keyedBy: CodingKeys.self)
      switch self {
      case .count(let count):
        try fields.encode("count", forKey: .kind)
        try fields.encode(count, forKey: .value)
      case .name(let name):
        try fields.encode("name", forKey: .kind)
        try fields.encode(name, forKey: .value)
      }
    }
  }

  var status = Status.open
  var review: Status?
  var history: [Status] = []
  var tree = Tree.leaf(0)
  var tagged = Tagged.count(0)
  var hours: [Role: Int] = [.api: 0, .docs: 0]
  var cards: [UUID: Card] = [:]
  var grid: [Cell: Set<Role>] = [:]
  var names: [Int: String?] = [:]
  var byStatus: [Status: [Bool: Status]] = [:]
  var byDay: [Date: Decimal] = [:]
  var seen: Set<UUID> = []
  var groups: Set<Set<Int>> = []
  var columns: [String: [Card]] = ["0": [], "1": []]
  var gaps: [Int?] = []
  var cell: Cell?
  var range = 0...9
  var flags: Flags = []
  var price: Decimal = 0
  var took = Duration.zero
  var at = Date.distantPast
  var link: URL?
  var blob = Data()
  var large: UInt64 = 0
  var ratio: Float = 0
  var extra: StateValue = [:]
  @Summed var cost: Decimal = 0
  @Summed var waited = Duration.zero
  @Summed var usage: [Role: Int] = [:]
  @SharedText var notes = ""
  @Latest var touched: Date?
  @Indivisible var origin = Cell()

  static let kinds = 32

  static func id(_ number: Int) -> UUID { UUID(uuid: (0xAB, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, UInt8(number))) }

  /// Changes the field with this number.
  mutating func change(_ kind: Int, seed: UInt64) {
    var random = SplitMix64(seed: seed)
    let n = random.below(4)
    let keeps = random.below(4) > 0
    let role = Role.allCases[random.below(3)]
    let id = Varied.id(n)
    let next = [Status.open, .done, .failed(reason: "\(n)"), .running("\(n)", percent: keeps ? n : nil)][
      random.below(4)]
    let date = Date(timeIntervalSinceReferenceDate: .random(in: -1...1, using: &random) * [1, 1e4, 1e9, 1e10][n])
    switch kind {
    case 0: status = next
    case 1: review = keeps ? next : nil
    case 2: if n < history.count { history[n] = next } else { history.append(next) }
    case 3: tree = [.leaf(n), .pair(.leaf(0), .leaf(n)), .pair(.pair(.leaf(n), .leaf(0)), .leaf(0))][random.below(3)]
    case 4: tagged = keeps ? .count(n) : .name("\(n)")
    case 5: hours[role] = keeps ? n : nil
    case 6: if keeps { cards[id, default: Card(id: id)].status = next } else { cards[id] = nil }
    case 7: grid[Cell(x: n), default: []].formSymmetricDifference([role])
    case 8: names[n] = [.none, .some(nil), "a", "b"][random.below(4)]
    case 9: byStatus[next, default: [:]][keeps] = n < 2 ? .done : next
    case 10: byDay[Date(timeIntervalSince1970: Double(n) / 3)] = keeps ? Decimal(random.below(9)) / 4 : nil
    case 11: seen.formSymmetricDifference([id])
    case 12: groups.formSymmetricDifference([[n, 7, 8]])
    case 13:
      var card = columns["0"]?[id: id] ?? columns["1"]?[id: id] ?? Card(id: id)
      if keeps { card.status = next } else { card.hours[role] = n }
      let column = random.below(2)
      columns["\(1 - column)"]?[id: id] = nil
      columns["\(column)"]?[id: id] = card
    case 14: gaps = gaps.suffix(3) + [keeps ? n : nil]
    case 15: cell = keeps ? Cell(x: n, y: cell?.y ?? n) : nil
    case 16:
      range = n < 2 ? (range.upperBound - n)...range.upperBound : range.lowerBound...(range.lowerBound + 9 * n - 18)
    case 17: flags.formSymmetricDifference(Flags(rawValue: 1 << n))
    case 18: price = Decimal(random.below(1_000)) / (keeps ? 100 : -7)
    case 19: took = .nanoseconds(Int64(bitPattern: random.next()) >> (10 * n))
    case 20: at = keeps ? date : .distantFuture
    case 21: link = keeps ? URL(string: "https://example.org/\(n)?q=a%20b") : nil
    case 22: blob = Data((0..<90).map { $0 == 20 * n ? 255 : 0 })
    case 23: large = random.next()
    case 24: ratio = .random(in: -1...1, using: &random)
    case 25: extra["\(n)"] = keeps ? [.double(1), .null] : .none
    case 26: cost += Decimal(n + 1) / 10
    case 27: waited += .milliseconds(7_500 * n + 1)
    case 28: usage[role, default: 0] += 1
    case 29: notes += "🐝\(n)"
    case 30: touched = keeps ? date : nil
    default: if keeps { origin.x += 1 } else { origin.y += 1 }
    }
  }
}
