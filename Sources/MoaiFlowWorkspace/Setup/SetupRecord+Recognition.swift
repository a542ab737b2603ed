import MoaiFlow
import MoaiFlowSetup

extension SetupRecord.File {
  /// What a file has of a wish, where no record says what was put in: it went with the folder of the swarms, or stayed with whoever set the
  /// project up. Then the entries name the paths of that place.
  ///
  /// What was there before is found by trying: what comes out must give the same text when it is put in again.
  init?(recognising wish: SetupWish, in bytes: [UInt8]) {
    var text = bytes
    var pieces: [SetupRecord.Piece] = []
    for part in wish.parts.reversed() {
      guard let editor = try? part.place.text(text), let value = try? editor.value(at: part.place),
        value == part.value.plain || value.isCopy(of: part.value.plain),
        let held = part.value.holding(value) ?? SetupValue(value)
      else { continue }
      let part = SetupPart(place: part.place, value: held)
      let candidates = (0...3).reversed().compactMap { made -> (rest: [UInt8], insertion: Insertion)? in
        guard let rest = try? editor.removing(part.place, made: made),
          let insertion = try? part.place.text(rest).insertion(of: part)
        else { return nil }
        return (rest, insertion)
      }
      let exact = candidates.first { $0.insertion.applied(to: $0.rest) == text }
      guard let (rest, insertion) = exact ?? candidates.last else { continue }
      pieces.insert(SetupRecord.Piece(place: part.place, value: value, insertion: insertion), at: 0)
      text = rest
    }
    guard !pieces.isEmpty else { return nil }
    let seed = wish.newText
    let isNew = text == seed || text.allSatisfy(\.isSpace)
    // Its folders are removed only if they are empty afterwards.
    let parts = isNew && !wish.name.hasPrefix("/") ? PathName.components(of: wish.name) : []
    let folders = parts.indices.dropFirst().map { parts[..<$0].joined(separator: "/") }
    self.init(name: wish.name, seed: isNew ? seed : nil, folders: folders, pieces: pieces)
  }
}
