import MoaiFlowSQLite

struct Report: Codable {
  var passedTests: Int
}

/// A message stays in its recipient's mailbox until the recipient acknowledges it.
func sendMessages(in swarm: Swarm) async throws {
  print("\n7. Bob sends Alice a report. She replies, but Bob has left for the day.")
  let alice = try await swarm.join(as: "alice")
  let bob = try await swarm.join(as: "bob")
  try await alice.presence.register()

  async let inbox = alice.messages.receive(waiting: .seconds(60))
  try await bob.messages.send(to: "alice", Report(passedTests: 42))
  guard let message = try await inbox.first else { throw WrongResult(description: "Alice has received no message") }
  try check("Alice reads the number of passed tests", try message.body.decoded(as: Report.self).passedTests, is: 42)

  try await alice.messages.reply(to: message, "Ship it")
  try await alice.messages.acknowledge([message.id])
}
