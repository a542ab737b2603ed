import MoaiCRDT
import Synchronization

/// An event in a copy stream's mailbox, whose patch is not computed yet.
enum CopyNews: Sendable {
  case opening(CopyUpdate, MissedChanges)
  /// Without a delta, the value is unchanged.
  case update(CopyUpdate, KeyDelta?)
  case sync(CommandID, [ReplicaID])

  /// The weight at which a stream's reader is too slow and must reconnect. It is about 64 MiB of values, most of which
  /// the mailboxes share with each other and with the swarm.
  static let capacity = 16_384

  var weight: Int { if case .update(_, let delta?) = self { 1 + delta.bytes >> 12 } else { 1 } }
}

/// The way in which a stream's steps change texts.
struct StepForm: Sendable {
  let version: CopyProtocolVersion
  let rules: MergeRules

  func steps(from old: StateValue?, to new: StateValue?) -> [DocumentChange] {
    switch version {
    case .wholeLines: DocumentPatch.steps(from: old, to: new)
    case .textSteps: DocumentPatch.textSteps(from: old, to: new, isTyped: rules.isTyped)
    }
  }

  /// Nil if the steps' paths would be too long.
  func delta(of patch: DocumentPatch, on old: StateValue?) -> KeyDelta? {
    switch version {
    case .wholeLines:
      let lines = patch.inWholeLines(on: old)
      return lines.allChanges.map { KeyDelta($0, bytes: lines.approximateSize) }
    case .textSteps:
      return patch.textSteps(on: old, isTyped: rules.isTyped).map { KeyDelta($0, bytes: patch.approximateSize) }
    }
  }
}

/// The patch of one change. The first stream that needs it computes it for all.
final class KeyDelta: Sendable {
  private enum State {
    case values(old: StateValue?, new: StateValue?, StepForm)
    case steps([DocumentChange])
  }

  private let state: Mutex<State>
  /// The approximate size of what it retains.
  let bytes: Int

  init(_ steps: [DocumentChange], bytes: Int) {
    state = Mutex(.steps(steps))
    self.bytes = bytes
  }

  init(from old: StateValue?, to new: StateValue?, bytes: Int, form: StepForm) {
    state = Mutex(.values(old: old, new: new, form))
    self.bytes = bytes
  }

  func steps() async -> [DocumentChange] {
    if case .steps(let steps) = state.withLock({ $0 }) { return steps }
    return await MergeLane.run(bytes: bytes) {
      switch state.withLock({ $0 }) {
      case .steps(let steps): return steps
      case .values(let old, let new, let form):
        let steps = form.steps(from: old, to: new)
        state.withLock { $0 = .steps(steps) }
        return steps
      }
    }
  }
}

/// The changes that a copy has missed while it was not connected.
struct MissedChanges: Sendable {
  let snapshot: DocumentSnapshot
  let value: StateValue?
  /// The copy's revision, or nil if it needs the whole value.
  let since: Revision?
  let form: StepForm

  /// Fills in the patch. It is the whole value unless the key's own history gives the copy's value.
  func complete(_ update: inout CopyUpdate, from versions: DocumentVersions) async {
    if let since, since >= snapshot.unchangedSince { return }
    guard let since, let old = try? await versions.value(at: since) else {
      update.isReset = true
      update.patch = DocumentPatch.steps(from: .none, to: value)
      return
    }
    update.patch = await KeyDelta(from: old, to: value, bytes: snapshot.size, form: form).steps()
  }
}
