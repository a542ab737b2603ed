import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow
@testable import MoaiMerge

/// The steps of one request share a work budget, which an ordinary diff never exhausts (rule §5.9).
@Suite struct CopyWorkTests {
  enum Part: CaseIterable, Sendable { case list, object, text }

  private static let size = 5_000

  private static func name(_ number: Int) -> UTF8String { UTF8String("f\(100_000 + number)") }

  private static func value(of part: Part) -> StateValue {
    switch part {
    case .list: return .array([StateValue](repeating: .int(0), count: size))
    case .object: return .object(StateObject(ascending: (0..<size).map { StateObject.Field(name($0), .int(0)) }))
    case .text: return StateValue(String(repeating: "some text\n", count: size))
    }
  }

  /// Inserts an item, field or line before the one at a position.
  private static func insertion(into part: Part, at position: Int) -> DocumentChange {
    switch part {
    case .list: return DocumentChange(path: .root, index: position, line: nil, old: .array([]), new: .array([.int(1)]))
    case .object:
      let path = DocumentPath(segments: [UTF8String("f\(100_000 + position)x")])
      return DocumentChange(path: path, index: nil, line: nil, old: nil, new: .int(1))
    case .text: return DocumentChange(path: .root, index: nil, line: position + 1, old: "", new: "new\n")
    }
  }

  private func send(_ edits: [[DocumentChange]], first: UInt64, of copy: ScriptedCopy) async throws -> UInt64 {
    var request = CopyEdits(base: copy.state.cursor)
    for (offset, steps) in edits.enumerated() {
      request.edits.append(CopyEdit(number: first + UInt64(offset), content: .patch(CopyEdit.Patch(steps: steps))))
    }
    let receipt: CopyReceipt = try await copy.swarm.run(.edit(copy.state.id, request, by: copy.agent, via: nil))
    try await copy.receive()
    return receipt.accepted
  }

  @Test("§5.9 ascending steps cost one pass", arguments: Part.allCases)
  func ascending(part: Part) throws {
    let steps = (0..<Self.size).map { Self.insertion(into: part, at: $0) }
    let new = try #require(try steps.applied(to: Self.value(of: part)))
    let count: Int? = new.arrayValue?.count ?? new.objectValue?.count ?? new.text?.lineCount
    #expect(count == 2 * Self.size)
  }

  @Test("§5.9 an edit that needs more than the budget is rejected", arguments: Part.allCases)
  func descending(part: Part) async throws {
    let doc = try await DocumentBench(Self.value(of: part))
    let ann = try await ScriptedCopy("ann", in: doc.swarm)
    let steps = (0..<Self.size).reversed().map { Self.insertion(into: part, at: $0) }
    let accepted = try await send([steps], first: 1, of: ann)
    let stored = try await doc.value
    #expect(accepted == 1 && ann.rejection != nil)
    #expect(stored == Self.value(of: part))
  }

  @Test("§5.9 the edits beyond a request's budget apply in the next request")
  func sharedBudget() async throws {
    let doc = try await DocumentBench(Self.value(of: .list))
    let ann = try await ScriptedCopy("ann", in: doc.swarm)
    // After the first step, each one moves the whole list. Together they take two thirds of the budget.
    let front = Self.insertion(into: .list, at: 0)
    let count = 4 * ValueLimits.default.encodedBytes * 2 / 3 / Self.size
    let steps = [Self.insertion(into: .list, at: Self.size)] + [DocumentChange](repeating: front, count: count)
    let afterFirst = try await send([steps, steps], first: 1, of: ann)
    let afterSecond = try await send([steps], first: 2, of: ann)
    #expect(afterFirst == 1 && afterSecond == 2 && ann.rejection == nil)
    let stored = try await doc.value
    #expect(stored?.arrayValue?.count == Self.size + 2 * steps.count)
  }
}
