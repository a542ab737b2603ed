import MoaiCRDT
import Synchronization

/// Where recently used key paths lead in a document.
struct TextPlaces: Sendable {
  struct Place: Sendable {
    let keyPath: any AnyKeyPath & Sendable
    let path: DocumentPath
    let rules: EditRules
  }

  /// A program that streams into more texts at once converts the whole value for each token.
  private static let limit = 256

  private var places: [Place] = []
  /// The places hold only while the copy has this ``CopyValue/layout``.
  private var layout = 0

  func place(of keyPath: AnyKeyPath, layout: Int) -> Place? {
    layout == self.layout ? places.last { $0.keyPath as AnyKeyPath == keyPath } : nil
  }

  mutating func add(_ place: Place, layout: Int) {
    places = (layout == self.layout ? places.suffix(TextPlaces.limit - 1) : []) + [place]
    self.layout = layout
  }
}

extension SharedDocument {
  /// Appends to a text, such as the next token of a model's response.
  ///
  ///     try chat.append("Hello", to: \.messages[id: "m1"].text)
  ///
  /// The edit merges by characters, as for ``SharedText``. While only texts change in the document, a repeated call does
  /// not convert the value. Name a list's item by its ID, because another agent's edit can shift or end its index.
  ///
  /// The text continues your previous append there, unless 10 seconds have passed or you pass `startsRun`. Agents that
  /// stream into one text at once therefore each stay in one piece.
  ///
  /// - Throws: `.invalid` if the item has been removed, and otherwise as ``edit(_:)`` does.
  public func append(_ text: String, to keyPath: any WritableKeyPath<Value, String> & Sendable, startsRun: Bool = false)
    throws(SwarmError)
  {
    try changeText(at: keyPath, { UTF8String($0.string + text) }) { (state, place, _) throws(SwarmError) in
      try state.append(UTF8String(text), to: place.path, rules: place.rules, startsRun: startsRun)
    }
  }

  func changeText(at keyPath: any WritableKeyPath<Value, String> & Sendable, _ transform: Transform) throws(SwarmError)
  {
    try changeText(at: keyPath, transform) { (state, place, old) throws(SwarmError) in
      let splice = TextSplice(from: old, to: try transform(old))
      let step = DocumentChange(splice, at: place.path)
      guard let edited = try? [step].applied(to: state.shown()) else { preconditionFailure("a splice fits its text") }
      try state.edit(to: edited, exact: splice.replaces ? nil : step, rules: place.rules)
    }
  }

  typealias Transform = (UTF8String) throws(SwarmError) -> UTF8String

  /// - Parameter record: makes the edit, if the key path leads to exactly one stored string. It gets that string.
  private func changeText(
    at keyPath: any WritableKeyPath<Value, String> & Sendable, _ transform: Transform,
    record: (inout CopyState, TextPlaces.Place, UTF8String) throws(SwarmError) -> Void
  ) throws(SwarmError) {
    try change { (state) throws(SwarmError) in
      let stored = state.shown() ?? [:]
      let layout = state.value.layout
      var place = cache.withLock { $0.texts.place(of: keyPath, layout: layout) }
      if place.flatMap({ stored[path: $0.path]?.text }) == nil {
        place = try placeOrEdit(keyPath, in: &state, transform)
      }
      guard let place, let old = stored[path: place.path]?.text else { return }
      try record(&state, place, old)
      let edited = state.shown() ?? [:]
      cache.withLock { cache in
        guard cache.reading.stored == stored, let new = edited[path: place.path]?.text else { return }
        cache.reading.value[keyPath: keyPath] = new.string
        cache.reading.stored = edited
        cache.reading.encoded = nil
      }
    }
  }

  /// Tries the change on the whole value. If it changes exactly one stored string, the key path leads there. Otherwise
  /// this records it as an ordinary edit, and returns nil.
  private func placeOrEdit(
    _ keyPath: any WritableKeyPath<Value, String> & Sendable, in state: inout CopyState, _ transform: Transform
  ) throws(SwarmError) -> TextPlaces.Place? {
    let before = try reading(of: state.shown() ?? [:])
    let old = UTF8String(before.value[keyPath: keyPath])
    let new = try transform(old)
    guard new != old else { return nil }
    let (edit, result) = try coder.editing(before, skipsUnchanged: true) { $0[keyPath: keyPath] = new.string }
    let paths = Set(DocumentPatch.steps(from: before.stored, to: edit.value).map(\.path))
    guard !paths.isEmpty else {
      throw .invalid(field: "/value", "the text is not in \(state.key); another agent may have removed its item")
    }
    var rules = edit.rules
    let texts = paths.filter { before.stored[path: $0]?.text == old && edit.value[path: $0]?.text == new }
    for path in texts where EditRules(rules).rule(at: path.segments) == nil {
      rules[path.withWildcardItems(in: before.stored)] = .standard(.text)
    }
    guard paths.count == 1, let path = texts.first else {
      try state.edit(to: edit.value, rules: EditRules(rules))
      cache.withLock { $0.reading = result }
      return nil
    }
    let place = TextPlaces.Place(keyPath: keyPath, path: path, rules: EditRules(rules))
    cache.withLock { [layout = state.value.layout] in $0.texts.add(place, layout: layout) }
    return place
  }
}

extension DocumentPath {
  /// The path as a rule needs it, with `*` in place of each index.
  func withWildcardItems(in value: StateValue) -> DocumentPath {
    DocumentPath(segments: segments.indices.map { value[path: prefix($0)]?.arrayValue == nil ? segments[$0] : "*" })
  }
}
