import MoaiCRDT
import MoaiFlow

/// What `check` has found.
struct FolderReport {
  struct Swarm {
    let name: SwarmName
    let audit: Result<JournalAudit, JournalError>
    /// Whether it opens in spite of its problems: its newest checkpoint is whole, and what comes after that.
    var opens = false

    var problems: [String] {
      switch audit {
      case .success(let audit): audit.problems
      case .failure(let error): ["\(error)"]
      }
    }

    var advice: String? {
      guard case .success(let audit) = audit else { return nil }
      if opens, let checkpoint = audit.checkpoint, checkpoint > audit.revision {
        let damage = audit.unreadable.map { "entry \($0)" } ?? "the damage"
        return
          """
          swarm "\(name)": the checkpoint at revision \(checkpoint) is newer than \(damage); run 'moai-flow swarms \
          trim \(name)' to discard the history and keep the values
          """
      }
      return audit.unreadable.map {
        """
        swarm "\(name)": run 'moai-flow skip \($0) --swarm \(name)' to see what you would lose by skipping entry \
        \($0)
        """
      }
    }
  }

  /// What to do about it, one line each.
  var advice: [String] {
    let advice = repairs
    guard advice.isEmpty, !problems.isEmpty else { return advice }
    return [
      "leave this folder unchanged, and restore a backup into a new folder: 'moai-flow restore BACKUP --data NEW'"
    ]
  }

  private var repairs: [String] {
    let advice = swarms.compactMap(\.advice)
    guard !file.isEmpty, !swarms.isEmpty, swarms.allSatisfy(\.problems.isEmpty) else { return advice }
    guard isComplete else {
      return advice + ["run 'moai-flow check' without --swarm to see whether another swarm is damaged"]
    }
    return advice + [
      "the damage affects no swarm; run 'moai-flow move --from DIR --to NEW' to copy all swarms into a new database"
    ]
  }

  /// What is wrong with the file as a whole.
  var file: [String] = []
  var swarms: [Swarm] = []
  /// Whether `swarms` has all that are in the folder.
  var isComplete = false

  /// Everything that is wrong, one line each.
  var problems: [String] {
    file + swarms.flatMap { swarm in swarm.problems.map { "swarm \"\(swarm.name)\": \($0)" } }
  }

  /// `{ok, problems, advice, swarms: [{swarm, ok, problems, epoch?, revision?, keys?, chain?, checkpoint?}]}`; `problems` of the
  /// whole holds those of the swarms too.
  var json: StateValue {
    var fields = WireFields()
    fields.add("ok", .bool(problems.isEmpty))
    fields.add("problems", .array(problems.map { StateValue($0) }))
    fields.add("advice", .array(advice.map { StateValue($0) }))
    fields.add("swarms", .array(swarms.map(\.json)))
    return fields.json
  }
}

extension FolderReport.Swarm {
  fileprivate var json: StateValue {
    var fields = WireFields()
    fields.add("swarm", .string(name.name))
    fields.add("ok", .bool(problems.isEmpty))
    fields.add("problems", .array(problems.map { StateValue($0) }))
    if case .success(let audit) = audit {
      fields.add("epoch", text: audit.epoch.description)
      fields.add("revision", integer: audit.revision)
      fields.add("keys", integer: audit.keys)
      fields.add("chain", text: Epoch(audit.chain).description)
      if let checkpoint = audit.checkpoint { fields.add("checkpoint", integer: checkpoint) }
    }
    return fields.json
  }
}

extension JournalError {
  /// Whether the error says that what is stored is damaged, and not that it cannot be reached.
  var isDamage: Bool {
    switch self {
    case .corrupt, .damaged: true
    default: false
    }
  }
}
