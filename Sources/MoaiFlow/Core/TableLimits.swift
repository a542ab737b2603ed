/// How much the tables of a swarm hold.
///
/// These numbers decide outcomes, so whoever applies the same entries needs the same ones. Every swarm has the defaults; the
/// simulator makes them small, so that its short runs reach them.
package struct TableLimits: Sendable {
  /// Tasks that have not been completed or cancelled. Raising it costs what their payloads take.
  package var tasks = 1_000_000
  /// The finished tasks that an entry without ``EntryRules/expiresTasksBySetting`` keeps.
  package var endedTasks = 10_000
  /// Leases that stay known of those that an agent has lost, the newest. Raising it tells more to one who comes back late, and costs
  /// some 80 bytes for each.
  package var lostLeases = 100

  /// Messages that wait for one agent at most. Raising it costs memory for those that never read.
  package var mailbox = 10_000
  /// The mailbox space that all failed agents share for broadcasts, in messages. Each message takes about 500 bytes.
  package var failedAgentsMail = 50_000
  /// How often a message is delivered before it counts as dead. Raising it lets a message that kills its readers kill more.
  package var deliveries = 5
  /// Dead messages that stay in one mailbox, the newest.
  package var deadMessages = 1_000
  /// Mailboxes of agents that have left, and have not read their mail, that stay: of those that left last.
  package var departedMailboxes = 1_000

  /// Open proposals. Raising it costs what their bodies and votes take.
  package var proposals = 10_000
  /// Decided ones that stay, the newest. Lowering it makes sooner forgotten how something was decided.
  package var endedProposals = 10_000

  /// Lists of what there is in its order keep places of what is gone; they are tidied once those are as many as the others, and this
  /// many more. Raising it costs memory, lowering it time.
  package var gonePlaces = 64

  package init() {}
}
