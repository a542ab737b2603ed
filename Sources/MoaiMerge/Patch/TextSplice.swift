package import MoaiCRDT

/// Replaces a part of a text. Offsets count bytes of UTF-8, and never lie inside a Unicode scalar.
package struct TextSplice: Sendable, Hashable {
  package var offset: Int
  package let old: UTF8String
  package let new: UTF8String

  package init(offset: Int, old: UTF8String, new: UTF8String) {
    self.offset = offset
    self.old = old
    self.new = new
  }

  /// The part of the old text that it replaces.
  package var range: Range<Int> { offset..<offset + old.count }
  package var growth: Int { new.count - old.count }
  /// Whether it both removes and adds.
  package var replaces: Bool { old.count > 0 && new.count > 0 }
}

extension TextSplice {
  /// The smallest splice that turns one text into another. An insertion that fits in several places is in the last.
  ///
  /// - Parameter takesWords: whether a replacement also takes the rest of the words around it.
  package init(from old: UTF8String, to new: UTF8String, takesWords: Bool = false) {
    self = old.withBytes { old in
      new.withBytes { new in
        var ends = old.sharedEnds(with: new)
        while !old.isScalarBoundary(ends.head) { ends.head -= 1 }
        while !old.isScalarBoundary(old.count - ends.tail) { ends.tail -= 1 }
        if takesWords, ends.head + ends.tail < min(old.count, new.count) {
          let words = old.words(around: ends.head..<old.count - ends.tail)
          ends = (words.lowerBound, old.count - words.upperBound)
        }
        return TextSplice(
          offset: ends.head, old: UTF8String(bytes: old.part(ends.head..<old.count - ends.tail)),
          new: UTF8String(bytes: new.part(ends.head..<new.count - ends.tail)))
      }
    }
  }

  func shifted(by distance: Int) -> TextSplice { TextSplice(offset: offset + distance, old: old, new: new) }

  /// One splice with the effect of both. Nil unless the next one touches the text that this one leaves, and fits it.
  package func followed(by next: TextSplice) -> TextSplice? {
    let end = offset + new.count
    guard next.offset <= end, next.range.upperBound >= offset else { return nil }
    return next.old.withBytes { removed in
      let head = max(0, offset - next.offset)
      let tail = removed.count - max(0, next.range.upperBound - end)
      guard removed.isScalarBoundary(head), removed.isScalarBoundary(tail) else { return nil }
      let inner = TextSplice(
        offset: max(0, next.offset - offset), old: UTF8String(bytes: removed.part(head..<tail)), new: next.new)
      guard let result = [inner].applied(to: new) else { return nil }
      let before = UTF8String(bytes: removed.part(0..<head))
      let after = UTF8String(bytes: removed.part(tail..<removed.count))
      return TextSplice(offset: offset - head, old: UTF8String(joining: [before, old, after]), new: result)
    }
  }
}

extension [TextSplice] {
  /// Applies splices that ascend, and whose offsets refer to the old text. Nil if one does not fit.
  package func applied(to text: UTF8String) -> UTF8String? {
    text.withBytes { bytes in
      var done = 0
      for splice in self {
        guard splice.offset >= done, splice.range.upperBound <= bytes.count, bytes.isScalarBoundary(splice.offset),
          splice.old.withBytes({ $0.sharedEnds(with: bytes.part(splice.range)).head == $0.count })
        else { return nil }
        done = splice.range.upperBound
      }
      let result = String(unsafeUninitializedCapacity: reduce(bytes.count) { $0 + $1.growth }) { buffer in
        var count = 0
        func append(_ part: Bytes) { count = buffer[count...].initialize(fromContentsOf: part) }
        var done = 0
        for splice in self {
          append(bytes.part(done..<splice.offset))
          splice.new.withBytes(append)
          done = splice.range.upperBound
        }
        append(bytes.part(done..<bytes.count))
        return count
      }
      return UTF8String(result)
    }
  }
}

extension Bytes {
  func isScalarBoundary(_ offset: Int) -> Bool { offset == count || self[offset] & 0xC0 != 0x80 }
}
