import MoaiCRDT

/// The effect of waiting writes on the current state. It becomes a plan on approval, and a preview before that.
struct ChangeTrial: Sendable {
  /// The agent or person in whose name the writes would be made.
  var author: AgentID
  /// The revisions of the keys before the trial.
  var premises: [KeyRevision] = []
  var writes: [KeyWrite] = []
  var rehearsal = WriteRehearsal.Result()
  var agents = Agents()
  /// Why nothing would be written.
  var reason: String?
}
