import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

@Suite struct PreviewIndexTests {
  @Test("§5.9 a copy shows the value that it would compute from all pending edits", arguments: sample(UInt64(1)...40))
  func incrementalPreviews(seed: UInt64) async throws {
    var random = SplitMix64(seed: seed)
    let doc = try await DocumentBench(["a": 0, "b": ["c": 0, "d": 0], "list": [["n": 0], ["n": 1]]])
    let copies = [try await ScriptedCopy("ann", in: doc.swarm), try await ScriptedCopy("ben", in: doc.swarm)]
    for step in 2..<80 {
      let copy = copies[Int.random(in: 0...1, using: &random)]
      let new = StateValue(step)
      switch Int.random(in: 0..<9, using: &random) {
      case 0: try copy.edit { $0["a"] = new }
      case 1: try copy.edit { $0["b"]?[step.isMultiple(of: 2) ? "c" : "d"] = new }
      case 2: try copy.edit { $0["list"]?.arrayValue?.insert(["n": new], at: step % 2) }
      case 3: try copy.edit { $0["list"]?.arrayValue?[step % 2]["n"] = new }
      case 4: try copy.edit { $0["f\(step)"] = new }
      case 5, 6:
        guard let request = copy.state.nextRequest(at: 0) else { continue }
        var part = request
        part.edits = Array(request.edits.prefix(2))
        copy.state.take(try await doc.swarm.run(.edit(copy.state.openID, part, by: copy.agent, via: nil)))
      default: try await copy.receive()
      }
      let shown = copy.value
      var fresh = copy.state.value
      fresh.previewed = nil
      fresh.previews = PreviewIndex()
      for edit in fresh.pending { fresh.previews.insert(edit) }
      #expect(Set(fresh.keptPaths.paths) == Set(copy.state.value.keptPaths.paths))
      #expect(fresh.valueWithPreviews(keeping: shown) == shown)
    }
  }

  @Test func onlyAnOverlappingStepVisitsThePreviews() throws {
    var value = CopyValue(type: nil)
    _ = try value.confirm(
      DocumentPatch.steps(from: nil, to: ["a": 0, "b": 0]), isReset: true, decided: 0, rejecting: nil)
    try value.addPatch(to: ["a": 1, "b": 0], exact: nil, rules: EditRules())
    let ofA = DocumentPatch.steps(from: ["a": 0], to: ["a": 2])
    #expect(value.previews.isAffected(by: ofA[0]))
    #expect(!value.previews.isAffected(by: DocumentPatch.steps(from: ["b": 0], to: ["b": 2])[0]))
    _ = try value.confirm(ofA, isReset: false, decided: 0, rejecting: nil)
    #expect(!value.previews.isAffected(by: ofA[0]))
  }
}
