import MoaiCRDT

/// The distinct lines of the texts in one merge. A text is then a list of line numbers, which are cheap to compare.
final class LineTable {
  // Checking exclusive access at run time would take a sixth of a merge. No method adds a line while it reads one.
  @exclusivity(unchecked) private var storage: [UInt8] = []
  /// The offset in `storage` of each line, and then the end of the last one.
  @exclusivity(unchecked) private var offsets = [0]
  /// For each line, the line that last followed it. Versions of a text mostly agree, which saves hashing their lines.
  @exclusivity(unchecked) private var successors: [Int] = []
  @exclusivity(unchecked) private var numbering: Numbering

  init(expectingBytes count: Int) {
    storage.reserveCapacity(count + count / 8)
    numbering = Numbering(expecting: count / 48)
  }

  var count: Int { successors.count }

  subscript(line: Int) -> ArraySlice<UInt8> { storage[offsets[line]..<offsets[line + 1]] }

  func length(of line: Int) -> Int { offsets[line + 1] - offsets[line] }

  func withBytes<Result>(of line: Int, _ body: (Bytes) -> Result) -> Result {
    storage.withUnsafeBufferPointer { body($0.part(offsets[line]..<offsets[line + 1])) }
  }

  func hasWord(_ line: Int) -> Bool { withBytes(of: line) { $0.hasWord } }

  func lines(of text: [UInt8]) -> [Int] {
    text.withUnsafeBufferPointer { text in
      var lines: [Int] = []
      var start = 0
      var expected = count > 0 ? 0 : -1
      while start < text.count {
        var line = expected
        if line < 0 || !isLine(line, at: start, of: text) {
          line = number(of: text.part(start..<text.endOfLine(at: start)))
          if let previous = lines.last { successors[previous] = line }
        }
        lines.append(line)
        start += length(of: line)
        expected = successors[line]
      }
      return lines
    }
  }

  func bytes(of lines: some Sequence<Int>) -> [UInt8] {
    var bytes: [UInt8] = []
    append(lines, to: &bytes)
    return bytes
  }

  func append(_ lines: some Sequence<Int>, to bytes: inout [UInt8]) {
    // Consecutive numbers are consecutive in the storage, so they take one copy.
    var run = 0..<0
    for line in lines {
      if line != run.upperBound {
        bytes += storage[offsets[run.lowerBound]..<offsets[run.upperBound]]
        run = line..<line
      }
      run = run.lowerBound..<line + 1
    }
    bytes += storage[offsets[run.lowerBound]..<offsets[run.upperBound]]
  }

  private func isLine(_ line: Int, at start: Int, of text: Bytes) -> Bool {
    let end = start + length(of: line)
    return end <= text.count && text[end - 1] == UTF8String.lineFeed && holds(text.part(start..<end), as: line)
  }

  private func holds(_ bytes: Bytes, as line: Int) -> Bool {
    withBytes(of: line) { compareBytes(UnsafeRawBufferPointer($0), UnsafeRawBufferPointer(bytes)) == 0 }
  }

  private func number(of bytes: Bytes) -> Int {
    var digest = Digest(bytes)
    var line = numbering.number(of: digest)
    while line < count, !holds(bytes, as: line) {
      digest = digest.followed(by: digest)
      line = numbering.number(of: digest)
    }
    if line == count {
      storage += bytes
      offsets.append(storage.count)
      successors.append(-1)
    }
    return line
  }
}
