package import MoaiCRDT

// The pieces that the binary forms of documents share.
extension ByteWriter {
  package mutating func list<Element>(_ elements: [Element], _ encode: (Element, inout ByteWriter) -> Void) {
    count(elements.count)
    for element in elements { encode(element, &self) }
  }

  package mutating func maybe<Element>(_ element: Element?, _ encode: (Element, inout ByteWriter) -> Void) {
    bool(element != nil)
    if let element { encode(element, &self) }
  }

  package mutating func optionalValue(_ value: StateValue?) { maybe(value) { $0.encode(into: &$1) } }
  package mutating func path(_ path: DocumentPath) { list(path.segments) { $1.string($0.string) } }

  /// Writes a case of a string enum by its name, which the HTTP API already keeps stable.
  package mutating func word(_ word: some RawRepresentable<String>) { string(word.rawValue) }
}

extension ByteReader {
  package mutating func list<Element>(
    _ field: String, _ decode: (inout ByteReader) throws(DecodingFailure) -> Element
  ) throws(DecodingFailure) -> [Element] {
    var elements: [Element] = []
    for _ in 0..<(try count(field)) { elements.append(try decode(&self)) }
    return elements
  }

  package mutating func maybe<Element>(
    _ field: String, _ decode: (inout ByteReader) throws(DecodingFailure) -> Element
  ) throws(DecodingFailure) -> Element? {
    try bool(field) ? try decode(&self) : nil
  }

  package mutating func optionalValue(_ field: String, depth: Int = ValueLimits.stored.depth) throws(DecodingFailure)
    -> StateValue?
  {
    try bool(field) ? .some(try StateValue(from: &self, limits: ValueLimits(depth: depth))) : .none
  }

  package mutating func values(_ field: String, depth: Int) throws(DecodingFailure) -> [StateValue] {
    try list(field) { reader throws(DecodingFailure) in try StateValue(from: &reader, limits: ValueLimits(depth: depth))
    }
  }

  /// An index, a line number or a count of things that are not in the input.
  package mutating func position(_ field: String) throws(DecodingFailure) -> Int {
    try count(field, bytesPerElement: 0, limit: Int(Int32.max))
  }

  package mutating func path(_ field: String) throws(DecodingFailure) -> DocumentPath {
    DocumentPath(segments: try list(field) { reader throws(DecodingFailure) in UTF8String(try reader.string(field)) })
  }

  package mutating func word<Word: RawRepresentable<String>>(_ field: String) throws(DecodingFailure) -> Word {
    let name = try string(field, limit: 32)
    guard let word = Word(rawValue: name) else { throw failure(.malformed("\(name) is not a known word"), field) }
    return word
  }
}
