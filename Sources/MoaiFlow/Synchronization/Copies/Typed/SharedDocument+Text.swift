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
  /// - Throws: `.invalid` if the item has been removed, and otherwise as ``edit(_:)`` does.
  public func append(_ text: String, to keyPath: any WritableKeyPath<Value, String> & Sendable) throws(SwarmError) {
    try changeText(at: keyPath) { UTF8String($0.string + text) }
  }

  func changeText(
    at keyPath: any WritableKeyPath<Value, String> & Sendable,
    _ transform: (UTF8String) throws(SwarmError) -> UTF8String
  ) throws(SwarmError) {
    try change { (state) throws(SwarmError) in
      let stored = state.shown() ?? [:]
      let layout = state.value.layout
      guard let place = cache.withLock({ $0.texts.place(of: keyPath, layout: layout) }),
        let old = stored[path: place.path]?.text
      else { return try changeUnplacedText(at: keyPath, in: &state, transform) }
      let new = try transform(old)
      let splice = TextSplice(from: old, to: new)
      let step = DocumentChange(splice, at: place.path)
      guard let edited = try? [step].applied(to: stored) else { preconditionFailure("a splice fits its own text") }
      try state.edit(to: edited, exact: splice.replaces ? nil : step, rules: place.rules)
      cache.withLock { cache in
        guard cache.reading.stored == stored else { return }
        cache.reading.value[keyPath: keyPath] = new.string
        cache.reading.stored = edited
        cache.reading.encoded = nil
      }
    }
  }

  /// Makes an ordinary edit. If that changes exactly one stored string, the key path leads there.
  private func changeUnplacedText(
    at keyPath: any WritableKeyPath<Value, String> & Sendable, in state: inout CopyState,
    _ transform: (UTF8String) throws(SwarmError) -> UTF8String
  ) throws(SwarmError) {
    let before = try reading(of: state.shown() ?? [:])
    let old = UTF8String(before.value[keyPath: keyPath])
    let new = try transform(old)
    guard new != old else { return }
    let (edit, result) = try coder.editing(before) { $0[keyPath: keyPath] = new.string }
    let paths = Set(DocumentPatch.steps(from: before.stored, to: edit.value).map(\.path))
    guard !paths.isEmpty else {
      throw .invalid(field: "/value", "the text is not in \(state.key); another agent may have removed its item")
    }
    var rules = edit.rules
    let texts = paths.filter { before.stored[path: $0]?.text == old && edit.value[path: $0]?.text == new }
    for path in texts where EditRules(rules).rule(at: path.segments) == nil {
      rules[path.withWildcardItems(in: before.stored)] = .standard(.text)
    }
    let place = (paths.count == 1 ? texts.first : nil).map {
      TextPlaces.Place(keyPath: keyPath, path: $0, rules: EditRules(rules))
    }
    let splice = TextSplice(from: old, to: new)
    let step = splice.replaces ? nil : place.map { DocumentChange(splice, at: $0.path) }
    try state.edit(to: edit.value, exact: step, rules: EditRules(rules))
    let layout = state.value.layout
    cache.withLock { cache in
      if let result { cache.reading = result }
      if let place { cache.texts.add(place, layout: layout) }
    }
  }
}

extension DocumentPath {
  /// The path as a rule needs it, with `*` in place of each index.
  fileprivate func withWildcardItems(in value: StateValue) -> DocumentPath {
    DocumentPath(segments: segments.indices.map { value[path: prefix($0)]?.arrayValue == nil ? segments[$0] : "*" })
  }
}
