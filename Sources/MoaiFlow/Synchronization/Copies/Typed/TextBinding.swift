import MoaiCRDT
public import Observation
import Synchronization

/// Connects one text editor to a text of a ``SharedDocument``.
///
/// An editor reports its whole string, which lacks whatever other agents have typed since it was last drawn. Assigning
/// that string would remove their text. A binding remembers what the editor has, and applies only the difference.
///
///     let notes = plan.binding(for: \.notes)
///     var shown = notes.text
///     shown += "!"
///     notes.text = shown
///
/// Keep one binding for each editor. To read the text elsewhere, use ``SharedDocument/value``.
public final class TextBinding: Observable, Sendable {
  private typealias Transform = (UTF8String) throws(SwarmError) -> UTF8String

  private let read: @Sendable () -> String
  private let change: @Sendable (Transform) throws(SwarmError) -> Void
  /// The string that the editor last read or reported.
  private let shown: Mutex<String>
  private let refusal = Mutex<SwarmError?>(nil)
  private let registrar = ObservationRegistrar()

  fileprivate init<Value>(_ document: SharedDocument<Value>, _ keyPath: any WritableKeyPath<Value, String> & Sendable) {
    read = { document.value[keyPath: keyPath] }
    change = { (transform) throws(SwarmError) in try document.changeText(at: keyPath, transform) }
    shown = Mutex(document.value[keyPath: keyPath])
  }

  /// The current text. Setting it calls ``update(to:)``, and sets or clears ``error``.
  public var text: String {
    get {
      // After a refusal, the editor must show the current text again.
      registrar.access(self, keyPath: \.error)
      let text = read()
      shown.withLock { $0 = text }
      return text
    }
    set {
      var failure: SwarmError?
      do { try update(to: newValue) } catch { failure = error }
      let previous = refusal.withLock { [failure] in exchange(&$0, with: failure) }
      if failure != nil || previous != nil { registrar.withMutation(of: self, keyPath: \.error) {} }
    }
  }

  /// Why the last assignment to ``text`` changed nothing.
  public var error: SwarmError? {
    registrar.access(self, keyPath: \.error)
    return refusal.withLock { $0 }
  }

  /// Applies what the user has changed since the editor last read or reported the text.
  ///
  /// - Throws: `.refused` if another agent has replaced the same word, or `.invalid` if the text's item was removed.
  public func update(to typed: String) throws(SwarmError) {
    // An observer may read the text before the change returns, and that read must count as the later one.
    let base = shown.withLock { exchange(&$0, with: typed) }
    do {
      try change { (current) throws(SwarmError) in
        try TextBinding.merge(UTF8String(typed), since: UTF8String(base), into: current)
      }
    } catch {
      shown.withLock { $0 = base }
      throw error
    }
  }

  private static func merge(_ typed: UTF8String, since base: UTF8String, into current: UTF8String) throws(SwarmError)
    -> UTF8String
  {
    guard base != current else { return typed }
    var merger = Merger(sameChange: .standard) { _ in nil }
    merger.rules = MergeRules().adding(EditRules([.root: .standard(.text)]))
    merger.countsRepeats = true
    let splice = TextSplice(from: base, to: typed)
    // The user's typing stays in one piece, before any text that another agent has put at the caret.
    if !splice.replaces { merger.run = TypedRun(path: .root, splice: splice, start: .continued) }
    let outcome = merger.outcome(.string(base), .string(current), .string(typed))
    if let merged = outcome.value?.text { return merged }
    let refused = RefusedMerge(id: nil, conflicts: outcome.conflicts, conflictCount: outcome.conflicts.count)
    throw .refused(.document(.conflict(refused)))
  }
}

extension SharedDocument {
  /// Returns a new binding for an editor of one text. Its edits merge by characters, as for ``SharedText``.
  public func binding(for keyPath: any WritableKeyPath<Value, String> & Sendable) -> TextBinding {
    TextBinding(self, keyPath)
  }
}
