public import ArgumentParser
public import MoaiFlow

extension CRDTType: ExpressibleByArgument {}
extension KeyStrategy: ExpressibleByArgument {}
extension ChangeForm: ExpressibleByArgument {}
extension TaskPriority: ExpressibleByArgument {}
extension TaskState: ExpressibleByArgument {}
extension TopologyPlan.Kind: ExpressibleByArgument {}
extension Choice: ExpressibleByArgument {}
extension FailureDetection: ExpressibleByArgument {}
extension ProposalSpecification.Fallback: ExpressibleByArgument {}

extension ProposalID: ExpressibleByArgument {
  public init?(argument: String) { self.init(argument) }
}

extension RevisionReference: ExpressibleByArgument {
  public init?(argument: String) {
    self.init(argument)
  }
}

/// Where changes begin, as `--since` names it.
struct ChangesStartArgument: ExpressibleByArgument {
  let start: ChangesStart

  init?(argument: String) {
    if argument == "head" {
      start = .head
    } else if let token = PageToken(argument) {
      start = .page(token)
    } else if let reference = RevisionReference(argument) {
      start = .after(reference)
    } else {
      return nil
    }
  }
}

extension DocumentBase: ExpressibleByArgument {
  public init?(argument: String) { self.init(argument) }
}

extension MergeConflict.Side: ExpressibleByArgument {}
