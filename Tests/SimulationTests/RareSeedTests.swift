import Testing

/// Runs that reach cases which the quick sample of seeds misses.
@Suite struct RareSeedTests {
  @Test(arguments: [
    (286, "a retry gets a redacted conflict"), (1_063, "a retry gets a redacted result"),
    (847, "an erasure rewrites the checkpoint of a copy"), (2_743, "an edit from an ambiguous base is settled"),
  ])
  func hasNoViolation(seed: Int, event: String) throws {
    let run = try Simulator()("--seed", "\(seed)")
    #expect(run.status == 0, "\(event): \(run.lines)")
  }
}
