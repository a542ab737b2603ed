import MoaiCRDT
import MoaiFlow

/// Makes answers fit into a model's context, and says what was left out.
///
/// Of a value for which there is no room there are `NAME_preview`, how it begins, and `NAME_bytes`, and no `NAME`: so nobody takes
/// a part of it for the whole.
struct MCPBudget {
  /// Of the answer's JSON, as the model reads it.
  var bytes: Int
  /// The list that may be cut.
  var list: MCPTool.List?
  /// The field whose object has the list; nil: the answer itself has it.
  var inside: UTF8String?
  /// How to see what was made short.
  var whole = MCPTool.askAgain
  /// False if the caller chose ``bytes``.
  var isDefault = true

  /// Fields in which agents say what they like. Of the others only lists and objects are made short.
  static let free: Set<UTF8String> = [
    "body", "detail", "lost", "payload", "preview", "progress", "reason", "result", "status", "value",
  ]
  /// What one element needs that was taken, however short it is made.
  static let takenBytes = 2_048
  /// Room for saying that something was made short.
  private static let noteBytes = 200
  /// Below this nothing is won.
  private static let smallBytes = 100

  /// What fits of an answer, and its JSON. Clients show a model one of the two, so that in both what other agents wrote does nothing but
  /// be read.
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
      // What stands beside it is little, and has a quarter at most.
      let beside = MCPBudget(bytes: bytes / 4, whole: whole).fit(answer.removing(inside))
      let rest = bytes - StateValue.object(beside).encodedSize
      return beside.setting(inside, to: .object(MCPBudget(bytes: rest, list: list, whole: whole).fit(object)))
    }
    let room = bytes - MCPBudget.noteBytes
    guard let list, case .array(let elements)? = answer[list.field] else {
      return MCPBudget.shortened(answer, to: room).setting("shortened", to: StateValue(whole))
    }
    // The list has half of the room, whatever stands beside it.
    let beside = answer.setting(list.field, to: [])
    let frame = MCPBudget.shortened(beside, to: room / 2)
    let rest = room - StateValue.object(frame).encodedSize
    var kept: [StateValue] = []
    if case .taken = list.rest {
      let share = MCPBudget.share(of: rest, among: elements.map { $0.encodedSize + 1 })
      kept = elements.map { MCPBudget.shortened($0, to: share) }
    } else {
      // A large one leaves room for others.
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

  /// What each of several may take, where small ones leave their room to large ones.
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

  /// Makes the largest fields short until the object fits.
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
      let room = size - excess - name.utf8.count - 40
      guard room > 0 else { continue }
      object = object.setting(UTF8String(name + "_preview"), to: beginning(of: largest.value, bytes: room))
    }
  }

  /// As much of a text, or of a value's JSON, as has so many bytes as JSON.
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
