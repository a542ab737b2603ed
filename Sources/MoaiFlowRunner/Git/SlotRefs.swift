import MoaiFlowWorkspace

/// Refs to the commits that a slot is using, without which `git gc --prune=now` would delete them.
///
/// Errors are ignored, because nothing reads these refs.
struct SlotRefs {
  enum Role: String, CaseIterable { case base, work, candidate }

  let slot: Slot
  let project: RunnerProject

  func keep(_ commit: ObjectID, as role: Role) { apply(["update \(name(of: role)) \(commit)\n"]) }

  func deleteAll() { apply(Role.allCases.map { "delete \(name(of: $0))\n" }) }

  private func name(of role: Role) -> String { "refs/moai/slots/\(slot.number)/\(role.rawValue)" }

  private func apply(_ commands: [String]) {
    _ = try? project.git(in: slot).run(["update-ref", "--stdin"], input: Array(commands.joined().utf8))
  }
}
