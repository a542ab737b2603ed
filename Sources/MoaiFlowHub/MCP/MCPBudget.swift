import MoaiCRDT
import MoaiFlow

/// Truncates a response to fit into a model's context, and reports what was omitted.
///
/// A field `NAME` that does not fit is replaced by `NAME_preview`, its beginning, and `NAME_bytes`, its size. So a
/// model never mistakes a part for the whole value.
struct MCPBudget {
  /// The size limit of the JSON text that the model reads.
  var bytes: Int
  /// The list that may be truncated.
  var list: MCPTool.List?
  /// The field that contains the list's object. Nil if the list is at the top level.
  var inside: UTF8String?
  /// The note that tells the model how to see the omitted data.
  var whole = MCPTool.askAgain
  /// False if the caller chose ``bytes``.
  var isDefault = true

  /// Fields with arbitrary content from agents. Other fields are truncated only if they are lists or objects.
  static let free: Set<UTF8String> = [
    "body", "detail", "lost", "part", "payload", "plan_context", "preview", "progress", "reason", "result", "status",
    "value",
  ]
  /// The bytes to allow for each claimed or received element, even in its shortest form.
  static let takenBytes = 2_048
  /// The bytes reserved for the truncation note.
  private static let noteBytes = 200
  /// Truncating a field of this size or less gains nothing.
  private static let smallBytes = 100

  /// Returns the truncated response and its JSON text. Clients may show a model either one, so both have the invisible
  /// characters in other agents' text made visible.
  func fitting(_ answer: StateObject) -> (content: StateObject, text: String) {
    let readable = StateValue.object(answer).visible.objectValue ?? answer
    var budget = self
    while true {
      let content = budget.fit(readable)
      let text = JSONWriter.text(.object(content))
      if text.utf8.count <= bytes || budget.bytes < bytes / 6 { return (content, text) }
      budget.bytes = budget.bytes * 3 / 4
    }
  }

  private func fit(_ answer: StateObject) -> StateObject {
    guard StateValue.object(answer).encodedSize > bytes else { return answer }
    if let inside, let object = answer[inside]?.objectValue {
      // The other fields are small, and get at most a quarter of the budget.
      let beside = MCPBudget(bytes: bytes / 4, whole: whole).fit(answer.removing(inside))
      let rest = bytes - StateValue.object(beside).encodedSize
      return beside.setting(inside, to: .object(MCPBudget(bytes: rest, list: list, whole: whole).fit(object)))
    }
    let room = bytes - MCPBudget.noteBytes
    guard let list, case .array(let elements)? = answer[list.field] else {
      return MCPBudget.shortened(answer, to: room).setting("shortened", to: StateValue(whole))
    }
    // The list gets at least half of the budget.
    let beside = answer.setting(list.field, to: [])
    let frame = MCPBudget.shortened(beside, to: room / 2)
    let rest = room - StateValue.object(frame).encodedSize
    var kept: [StateValue] = []
    if case .taken = list.rest {
      let share = MCPBudget.share(of: rest, among: elements.map { $0.encodedSize + 1 })
      kept = elements.map { MCPBudget.shortened($0, to: share) }
    } else {
      // One large element must not crowd out the others.
      let most = elements.count > 1 ? rest / 4 : rest
      var left = rest
      for element in elements {
        let element = MCPBudget.shortened(element, to: most)
        left -= element.encodedSize + 1
        guard left >= 0 || kept.isEmpty else { break }
        kept.append(element)
      }
    }
    var fitting = frame.setting(list.field, to: .array(kept))
    if frame != beside || kept != Array(elements.prefix(kept.count)) {
      fitting = fitting.setting("shortened", to: StateValue(whole))
    }
    guard kept.count < elements.count else { return fitting }
    fitting = fitting.setting("left_out", to: .int(Int64(elements.count - kept.count)))
    switch list.rest {
    case .after(let id): return fitting.setting("next", to: kept.last?.objectValue?[id] ?? .null)
    case .at(let places): return fitting.setting("next", to: places[kept.count - 1])
    case .elsewhere: return fitting.setting("shortened", to: StateValue(whole))
    case .none, .taken: return fitting
    }
  }

  /// The size limit per element if small elements leave their unused share to large ones.
  private static func share(of bytes: Int, among sizes: [Int]) -> Int {
    var left = bytes
    for (index, size) in sizes.sorted().enumerated() {
      let share = left / (sizes.count - index)
      guard size <= share else { return share }
      left -= size
    }
    return .max
  }

  private static func shortened(_ element: StateValue, to limit: Int) -> StateValue {
    element.objectValue.map { .object(shortened($0, to: limit)) } ?? element
  }

  /// Truncates the largest fields until the object fits.
  private static func shortened(_ object: StateObject, to limit: Int) -> StateObject {
    var object = object
    while true {
      let excess = StateValue.object(object).encodedSize - limit
      let candidates = object.fields.filter { field in
        switch field.value {
        case .object, .array: true
        default: free.contains(field.name)
        }
      }
      guard excess > 0, let largest = candidates.max(by: { $0.value.encodedSize < $1.value.encodedSize }),
        case let size = largest.value.encodedSize, size > smallBytes
      else { return object }
      let name = largest.name.string
      object = object.removing(largest.name).setting(UTF8String(name + "_bytes"), to: .int(Int64(size)))
      // A base must not claim that the model has seen the whole value.
      let base = object["base"]?.stringValue.flatMap { DocumentBase($0) }
      if name == "value", object["merged"] == nil, base?.isTruncated != true { object = object.removing("base") }
      let room = size - excess - name.utf8.count - 40
      guard room > 0 else { continue }
      object = object.setting(UTF8String(name + "_preview"), to: beginning(of: largest.value, bytes: room))
    }
  }

  /// The longest prefix of a string, or of a value's JSON text, that encodes to at most `bytes`.
  private static func beginning(of value: StateValue, bytes: Int) -> StateValue {
    let text = value.stringValue ?? JSONWriter.text(value)
    var count = bytes
    while true {
      var end = text.utf8.index(text.startIndex, offsetBy: count, limitedBy: text.endIndex) ?? text.endIndex
      while end.samePosition(in: text.unicodeScalars) == nil { end = text.utf8.index(before: end) }
      let beginning = StateValue(String(text[..<end]))
      let size = beginning.encodedSize
      if size <= bytes || count == 0 { return beginning }
      count = min(count - 1, count * bytes / size)
    }
  }
}
