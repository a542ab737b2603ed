extension Outline {
  /// Finds twins: items or paragraphs with the same words below one parent, and link definitions with one label.
  ///
  /// Punctuation and order do not count, so `"0.8"` is a twin of `0.8`, and a mapping in braces is one of a block.
  ///
  /// - Returns: for each set of words, the size of its largest group of twins.
  func twins(in table: LineTable) -> [UInt64: Int] {
    var words = [UInt64](repeating: 0, count: parts.count)
    var groups = Numbering(expecting: parts.count)
    var sizes: [Int] = []
    var twins: [UInt64: Int] = [:]
    func count(_ words: UInt64, below parent: Int) {
      let group = groups.number(of: Digest(parent).followed(by: Digest(Int(truncatingIfNeeded: words))))
      guard group < sizes.count else { return sizes.append(1) }
      sizes[group] += 1
      twins[words] = max(twins[words] ?? 0, sizes[group])
    }
    for index in parts.indices.dropFirst().reversed() {
      let part = parts[index]
      if part.hasLine {
        table.withBytes(of: lines[part.line]) { line in
          words[index] &+= line.sumOfWords
          if parts[part.parent].kind == .paragraph, let label = line.linkLabel { count(Digest(label).bits, below: -1) }
        }
      }
      words[part.parent] &+= words[index]
      let isElement = part.kind == .item || part.kind == .record || parts[part.parent].isCollection
      if words[index] != 0, isElement || part.kind == .paragraph { count(words[index], below: part.parent) }
    }
    return twins
  }
}

extension Bytes {
  /// The sum of the words' digests. Dots join the parts of a word, so that `1.2` differs from `2.1`.
  fileprivate var sumOfWords: UInt64 {
    var sum: UInt64 = 0
    var end = 0
    while case let start = skipping(from: end, while: { !$0.isWordByte }), start < count {
      end = skipping(from: start) { $0.isWordByte || $0 == UInt8(ascii: ".") }
      sum &+= Digest(part(start..<(has(".", at: end - 1) ? end - 1 : end))).bits
    }
    return sum
  }

  fileprivate var linkLabel: Bytes? {
    guard has("[", at: 0), let end = firstIndex(of: UInt8(ascii: "]")), has(":", at: end + 1) else { return nil }
    return part(0..<end)
  }
}
