import MoaiCRDT

/// A coding path that is cheap to extend.
indirect enum CodingPlace {
  struct Key: CodingKey {
    let stringValue: String

    init(stringValue: String) { self.stringValue = stringValue }
    init(intValue: Int) { stringValue = "\(intValue)" }

    var intValue: Int? { Int(stringValue) }
  }

  case root
  case field(any CodingKey, in: CodingPlace)
  case item(Int, in: CodingPlace)

  var keys: [any CodingKey] {
    switch self {
    case .root: []
    case .field(let key, let parent): parent.keys + [key]
    case .item(let index, let parent): parent.keys + [Key(intValue: index)]
    }
  }

  var depth: Int {
    switch self {
    case .root: 0
    case .field(_, let parent), .item(_, let parent): parent.depth + 1
    }
  }
}

extension DocumentPath {
  init(_ keys: [any CodingKey]) { self.init(segments: keys.map { UTF8String($0.stringValue) }) }
}
