import MoaiCRDT

/// A request with the ID and the hash that identify its retries.
struct SubmittedCommand: Sendable {
  let request: Request
  let id: CommandID
  let hash: UInt64
}

/// The keys that a job checks or writes as documents, at one moment.
struct JobSnapshots: Sendable {
  let documents: [StateKey: DocumentSnapshot]
  /// Whether a written key has a schema or a list with unique keys.
  let needsRehearsal: Bool

  /// - Throws: the refusal of a document write that does not fit its key.
  init(of job: DocumentJob, in swarm: borrowing SwarmMachine, forecasts: [StateKey: KeyForecast] = [:])
    throws(SwarmError)
  {
    var documents = try swarm.snapshots(for: job.requests)
    for (key, forecast) in forecasts { documents[key]?.adopt(forecast) }
    self.documents = documents
    needsRehearsal = swarm.core.settings.settings.firstNeedingRehearsal(of: job.writes.lazy.map(\.key)) != nil
    for write in job.writes {
      guard let document = write.document, let snapshot = documents[write.key] else { continue }
      if let condition = write.ifRevision, try swarm.resolve(condition, field: "/if_revision") != snapshot.revision {
        throw .refused(.state(.conditionFailed(write.key, current: snapshot.revision)))
      }
      let needsPlainWrite =
        snapshot.holdsCounterOrSet && !job.replacesCheckedValue(write) && !write.countsWithinBounds(on: snapshot)
      if let type = snapshot.type, write.type ?? type != type || needsPlainWrite {
        var asked = CRDTType.map
        if case .value(let value) = document.content, value.objectValue == nil { asked = .register }
        throw .refused(.state(.typeMismatch(write.key, holds: type, asked: write.type ?? asked)))
      }
      if snapshot.record?.siblings(snapshot.agents) != nil { throw .refused(.document(.hasSiblings(write.key))) }
    }
  }
}

/// Takes the snapshots for a command. The result is nil if the command's outcome is already known.
struct SnapshotOperation: LocalOperation {
  let job: DocumentJob
  let command: SubmittedCommand
  var forecasts: [StateKey: KeyForecast] = [:]

  var agent: AgentID? { command.request.author }

  mutating func step(_ event: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<
    JobSnapshots?
  > {
    if let stopped = swarm.stopped { throw stopped }
    if try swarm.knownOutcome(of: command.request, command.id, command.hash) != nil { return .done(nil) }
    do { return .done(try JobSnapshots(of: job, in: swarm, forecasts: forecasts)) } catch {
      throw swarm.answer(to: command.id, by: command.request.author, after: error)
    }
  }
}
