import ArgumentParser
import MoaiCRDT
import MoaiFlow
import MoaiFlowSQLite

struct ReplicasSend: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "send",
    abstract: "Upload the unsent writes of a replica folder.",
    discussion: """
      Sends the writes in order, as the folder's agent, to the swarm that the folder or --swarm names. The folder is \
      not changed. You can repeat the command, and each write counts once.

      Each write that has not arrived is printed as one line of JSON, with its content and a status. It is 'refused' \
      if a rule rejected it, 'unsent' if the upload stopped before it, and 'doubtful' if the folder is so old a copy \
      that the swarm cannot tell whether it has the write. The exit code is 0 only if there are no such writes.

      Example:
        moai-flow replicas send alice-replica
        moai-flow replicas send alice-replica --json
      """)

  var folderUse: FolderUse { .finds }

  @Argument(help: "The replica's folder, which contains replica.sqlite.", completion: .directory)
  var folder: String

  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let replica = try await read()
    try requireAgent(of: replica)
    // A replica could exchange with any swarm, so its folder may name the default swarm and belong to another.
    let name = TargetOptions.value(target.swarm, or: "MOAI_FLOW_SWARM") == nil ? replica.swarm : try target.swarmName()
    let report = try await target.writingSwarm(name) { swarm in
      if target.swarm == nil, try await ReplicaUpload.isStranger(replica, to: swarm) {
        throw Failure(
          .usage,
          """
          the swarm \(name) does not know the replica in \(folder); name its swarm with --swarm, which also confirms \
          a swarm that was restored from a backup
          """)
      }
      return try await ReplicaUpload.send(replica, to: swarm)
    }
    try write(report, of: replica, in: name)
    if let failure = report.shortfall { throw failure }
  }

  private func read() async throws(Failure) -> ReplicaFolder {
    let records: [StoredRecord]
    do {
      records = try await SQLiteReplicaStore.records(in: folder)
    } catch {
      if case .damaged = error { throw Failure(.engine, "\(error); restore the folder from a backup") }
      throw Failure(error)
    }
    guard !records.isEmpty else {
      throw Failure(.usage, "\(folder) holds no replica; name the folder that contains the replica's replica.sqlite")
    }
    guard !ReplicaFolder.isStoreOfCopy(records) else {
      throw Failure(
        .usage, "\(folder) is the store of a copy or a collection, not a replica; open the copy to send its edits")
    }
    do { return try ReplicaFolder(records) } catch {
      throw Failure(.engine, "the replica in \(folder) is damaged (\(error)); restore the folder from a backup")
    }
  }

  private func requireAgent(of replica: ReplicaFolder) throws(Failure) {
    if target.agent != nil || target.attemptRights != nil, let named = try target.agentName(), named != replica.agent {
      throw Failure(.usage, "\(folder) belongs to the agent \(replica.agent), so \(named) cannot send its writes")
    }
  }

  private func write(_ report: ReplicaUpload.Report, of replica: ReplicaFolder, in swarm: SwarmName) throws(Failure) {
    if output.json {
      var rights = WireFields()
      for (key, right) in report.rights { rights.add(key.name, right.json) }
      return try output.write([
        "agent_id": .string(replica.agent.name), "swarm": .string(swarm.name),
        "replica": StateValue(report.replica.description), "sent": .int(Int64(report.sent)),
        "refused": .array(report.refused.map(\.json)), "more_refused": .int(Int64(report.moreRefused)),
        "doubtful": .array(report.doubtful.map(\.json)), "unsent": .array(report.unsent.map(\.json)),
        "rights": rights.json,
      ])
    }
    for refused in report.refused {
      var fields = WireFields()
      fields.add("status", text: "refused")
      for field in refused.json.objectValue?.fields ?? [] { fields.add(field.name, field.value) }
      try output.write(fields.json)
    }
    for delta in report.doubtful { try output.write(["status": "doubtful", "delta": delta.json]) }
    for delta in report.unsent { try output.write(["status": "unsent", "delta": delta.json]) }
    Terminal.note("sent \(writes(report.sent)) of \(replica.agent) to swarm \(swarm)")
    guard !report.rights.isEmpty else { return }
    Terminal.note(
      """
      the replica still reserves a part of \(report.rights.keys.sorted().map(\.description).joined(separator: ", ")); \
      release it with 'moai-flow replicas close \(report.replica) --swarm \(swarm)'
      """)
  }
}

private func writes(_ count: Int) -> String { count == 1 ? "1 write" : "\(count) writes" }

extension ReplicaUpload.Report {
  /// Nil if every write has arrived.
  fileprivate var shortfall: Failure? {
    if let failure {
      // Unlike other commands, this one is safe to repeat after an unknown outcome.
      let cause = if case .outcomeUnknown(let why) = failure { Failure(.engine, why) } else { Failure(failure) }
      return Failure(
        cause.status == .engine ? .engine : .no,
        "the upload stopped with \(writes(unsent.count)) unsent: \(cause.message); you can safely run this command again"
      )
    }
    var problems: [String] = []
    if case let count = refused.count + moreRefused, count > 0 {
      problems.append(
        "the swarm refused \(writes(count)); redo or drop each, and clear it with 'moai-flow replicas resolve'")
    }
    if !doubtful.isEmpty {
      problems.append("the swarm cannot tell whether it has \(writes(doubtful.count)); check the doubtful ones by hand")
    }
    return problems.isEmpty ? nil : Failure(.no, problems.joined(separator: "; "))
  }
}
