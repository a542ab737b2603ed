/// The result of a command's first try, which has no plan.
///
/// Most commands need none. A write to a key with a schema needs a verdict (rule §4.19), and an approval needs its
/// merged change (rule §8.7). The swarm computes both off its actor, and then sends the command again.
enum Attempt<Answer: Sendable>: Sendable {
  case decided(Answer)
  /// Nothing was changed, and the command's ID is still unused.
  case needsPlan
}

extension Attempt<Aftermath> {
  /// An entry that was admitted without a plan can still need one, if an earlier entry changed a policy or a tally.
  init(_ aftermath: Aftermath) { self = aftermath.outcome.result.lacksPlan ? .needsPlan : .decided(aftermath) }
}
