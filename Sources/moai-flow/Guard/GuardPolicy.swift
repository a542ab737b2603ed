import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

/// The guard's options, and the wording of its decisions.
struct GuardPolicy: Sendable {
  let isStrict: Bool
  /// For how many milliseconds a free file is reserved in all working trees. Nil: it is not.
  var hold: Int64?
  /// For how many milliseconds an edit takes an ``EditReservation``. Nil: edit reservations are neither taken nor checked.
  var editHold: Int64?

  /// The decision on a change that could not be checked. Nil allows it, after a note on standard error.
  func refusal(ofUnchecked reason: String) -> String? {
    if isStrict { return "cannot check whether the files are reserved: \(reason)" }
    Terminal.note("the change was not checked: \(reason)")
    return nil
  }

  func refusal(ofFilesOutsideProjects files: GuardedFiles) -> String? {
    guard isStrict, let path = files.withoutProject.first else { return nil }
    return refusal(ofUnchecked: "\(StateValue(path).line) is not in a project")
  }
}

extension ReservedFiles.Conflict {
  /// Such as `"a.swift" is reserved by ann until …, for "a new rule"`.
  var summary: String {
    let until = reservation.expiresAt.map { " until \(TimeText.text($0))" } ?? ""
    let purpose = reservation.request.purpose
    let reason =
      isEdit ? ", who is editing it in this working tree" : purpose.isEmpty ? "" : ", for \(StateValue(purpose).line)"
    return "\(StateValue(file.name).line) is reserved by \(reservation.agent)\(until)\(reason)"
  }

  var refusal: String {
    "\(summary). Work on another file, wait for it with the reserve tool, or ask \(reservation.agent)."
  }
}
