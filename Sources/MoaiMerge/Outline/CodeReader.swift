/// Reads source code by its indentation alone. The line that closes a block belongs to the line that opened it.
enum CodeReader {
  static func classify(_ token: inout LineToken, _ body: Bytes) {
    if "})]".utf8.contains(token.marker) || body.starts(with: "</".utf8) || body.elementsEqual("{".utf8) {
      token.kind = .closer
    }
    token.size = body.contains(where: \.isBlank) ? 2 : 1
  }

  static func read(_ tokens: LineTokens, into builder: inout OutlineBuilder) {
    var previousIndent = 0
    for index in 0..<tokens.count {
      let token = tokens[index]
      guard token.kind != .blank else { continue }
      // A single word directly after a block, such as `end` or `else:`, ends that block.
      let isKeyword =
        token.size == 1 && previousIndent > token.indent && tokens[index - 1].kind != .blank
        && token.marker.isWordByte
      let isCloser = token.kind == .closer || isKeyword
      builder.add(.line, token, line: index, rank: OutlineBuilder.rank(atIndent: token.indent) + (isCloser ? 1 : 0))
      previousIndent = token.indent
    }
  }
}
