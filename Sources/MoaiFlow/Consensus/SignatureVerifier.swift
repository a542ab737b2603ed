import MoaiCRDT

/// Verifies the votes of agents that may lie (rule §8.4). The library has no cryptography of its own: a hub brings
/// Ed25519 and SHA-256.
public protocol SignatureVerifier: Sendable {
  /// Whether an Ed25519 signature of 64 bytes is that of the key's owner, of exactly this message.
  func isValid(_ signature: [UInt8], of message: [UInt8], by publicKey: [UInt8]) -> Bool
  /// The SHA-256 hash of some bytes.
  func digest(_ bytes: [UInt8]) -> [UInt8]
}

/// Signs the votes of one agent, with the key that it has registered.
public protocol BallotSigner: Sendable {
  /// An Ed25519 signature of 64 bytes.
  func signature(of message: [UInt8]) throws -> [UInt8]
  /// The SHA-256 hash of some bytes.
  func digest(_ bytes: [UInt8]) -> [UInt8]
}

/// What an agent signs when it votes: everything that makes the vote one on this proposal and no other.
package struct SignedBallot: Sendable, Hashable {
  package let swarm: SwarmName
  /// With the epoch in which it was opened.
  package let proposal: ProposalID
  package let agent: AgentID
  package let choice: Choice
  /// The SHA-256 hash of ``ProposalStatus/signedContent``.
  package let contentHash: [UInt8]

  package init(swarm: SwarmName, proposal: ProposalID, agent: AgentID, choice: Choice, contentHash: [UInt8]) {
    self.swarm = swarm
    self.proposal = proposal
    self.agent = agent
    self.choice = choice
    self.contentHash = contentHash
  }

  /// The bytes that are signed: canonical JSON (rule §2.1) of `{agent_id, hash, proposal, swarm, vote}`, with the hash in
  /// hexadecimal digits.
  package var message: [UInt8] {
    let hash = contentHash.map { byte in
      let digits = String(byte, radix: 16)
      return digits.count == 1 ? "0" + digits : digits
    }
    let fields: StateValue = [
      "agent_id": .string(agent.name), "hash": StateValue(hash.joined()), "proposal": StateValue(proposal.description),
      "swarm": StateValue(swarm.description), "vote": StateValue(choice.rawValue),
    ]
    return JSONWriter.bytes(fields)
  }
}
