import MoaiCRDT

@testable import MoaiFlow

extension EventfulSwarm {
  /// A swarm with two writes that name a preceding command. The second names the wrong command.
  init(precedingWrites: Void) throws {
    self.init(harness: CoreHarness())
    let key = try StateKey("doc")
    func write(_ old: StateValue?, _ new: StateValue, at revision: Revision, after id: UInt64?) {
      let patch = PatchWrite(type: .map, patch: DocumentPatch(from: old, to: new))
      var terms = WriteTerms()
      if let id {
        terms.preceding = [PrecedingWrite(key: key, revision: revision, author: ann, id: CommandID(high: 0, low: id))]
      }
      apply(.state(.write([KeyWrite(key: key, patch, at: revision)])), terms: terms)
    }
    write(nil, ["n": 1], at: 0, after: nil)
    write(["n": 1], ["n": 2], at: 1, after: 1)
    write(["n": 2], ["n": 3], at: 2, after: 1)
  }
}
