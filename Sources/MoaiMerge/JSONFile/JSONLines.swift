import MoaiCRDT

/// Finds the lines of the parts of a JSON text.
struct JSONLines {
  private let file: JSONFile
  private let root: JSONText.Node?
  /// The offset after each line.
  private let ends: [Int]

  init(_ file: JSONFile) {
    self.file = file
    root = (try? JSONText(scanning: file.bytes))?.root
    ends = file.bytes.indices.filter { file.bytes[$0] == UTF8String.lineFeed }.map { $0 + 1 }
  }

  /// The lines of the part at a path, or of its innermost parent that exists.
  func lines(at path: ArraySlice<UTF8String>, index: Int?) -> Range<Int> {
    guard var node = root else { return 0..<0 }
    var value = file.value
    var start = node.range.lowerBound
    for segment in path + (index.map { [UTF8String("\($0)")] } ?? []) {
      guard let step = value.step(to: segment), let part = value[step: step] else { break }
      let item =
        if case .index(let index) = step { node.items[index] } else {
          node.items.first { $0.name?.utf8.elementsEqual(segment.string.utf8) == true }
        }
      guard let item else { break }
      node = item.value
      value = part
      start = item.start
    }
    return ends.partitioningIndex { $0 > start }..<ends.partitioningIndex { $0 >= node.range.upperBound } + 1
  }

  func text(of lines: Range<Int>) -> ArraySlice<UInt8> {
    let offsets = [lines.lowerBound, lines.upperBound].map {
      $0 == 0 ? 0 : $0 <= ends.count ? ends[$0 - 1] : file.bytes.count
    }
    return file.bytes[offsets[0]..<offsets[1]]
  }
}
