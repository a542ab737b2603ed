import MoaiCRDT
import Testing

@testable import MoaiMerge

@Suite struct ValueCheckTests {
  @Test(
    "§3.12 the check refuses a list that loses, doubles, invents, weaves or brings back an item",
    arguments: [
      ["x", "a", "b", "c"], ["x", "a", "b", "c", "d", "d"], ["x", "a", "b", "c", "d", "e"], ["x", "a", "c", "b", "d"],
      ["gone", "x", "a", "b", "c", "d"], ["a", "b", "c", "d"],
    ] as [[StateValue]])
  func wrongLists(result: [StateValue]) {
    let lists = Sides<[StateValue]>(base: ["gone", "x"], stored: ["gone", "x", "a", "b"], written: ["x", "c", "d"])
    let check = ListCheck(lists, keyField: nil)
    #expect(check.accepts(["x", "a", "b", "c", "d"]))
    #expect(!check.accepts(result))
  }

  @Test("§3.12 the check refuses a list that drops the start of an insertion, or repeats an ID")
  func startsAndIDs() {
    let options = ListCheck(Sides(base: [], stored: ["-I", "a"], written: ["-I", "b"]), keyField: nil)
    #expect(options.accepts(["-I", "a", "-I", "b"]) && !options.accepts(["-I", "a", "b"]))
    let first: StateValue = ["id": 1, "by": "ann"]
    let second: StateValue = ["id": 1, "by": "ben"]
    let keyed = ListCheck(Sides(base: ["x"], stored: ["x", first], written: ["x", second]), keyField: "id")
    #expect(!keyed.accepts(["x", first, second]))
  }

  @Test(
    "§3.12 an item that both sides took from a list may not be elsewhere on one side alone",
    arguments: [
      (["a": [], "b": ["oil the door"]], 0), (["a": []], 1), (["a": [], "c": ["oil the door"]], 1),
      (["a": ["oil the door twice"]], 1), (["a": ["oil the door"], "c": ["paint"]], 0),
    ] as [(StateValue, Int)])
  func moves(written: StateValue, count: Int) {
    let versions = Sides<StateValue?>(
      base: ["a": ["oil the door"]], stored: ["a": [], "b": ["oil the door"]], written: written)
    let found = MoveCheck.violations(
      in: written, of: versions, rules: MergeRules(), at: [], settled: [], budget: MergeBudget())
    #expect(found?.count == count)
  }
}
