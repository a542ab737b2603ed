package import MoaiFlow

/// Where something of ours stands in a configuration.
package enum SetupPlace: Hashable, Sendable {
  /// A field of an object in JSON; the last name is its own.
  case field([String])
  /// An element of a list in JSON, which is known by a text in it: others have elements there, too.
  case element([String], holding: String)
  /// A table of TOML.
  case table([String])
  /// Lines between marks, in a text for people and models.
  case lines
}

extension SetupPlace: CustomStringConvertible {
  /// As people find it in the file.
  package var description: String {
    switch self {
    case .field(let path): path.joined(separator: ".")
    case .element(let path, let held):
      "\(path.first == "hooks" ? "MoaiFlow's hook" : held.debugDescription) at \(path.joined(separator: "."))"
    case .table(let path): "[\(path.joined(separator: "."))]"
    case .lines: "our lines"
    }
  }
}

/// Something that `init` puts into a configuration.
package struct SetupPart: Sendable {
  package let place: SetupPlace
  package let value: SetupValue

  package init(place: SetupPlace, value: SetupValue) {
    (self.place, self.value) = (place, value)
  }
}

/// Why a configuration is left as it is, as the end of a sentence that begins with its name.
package struct SetupProblem: Error, Hashable, CustomStringConvertible {
  package let description: String

  package init(_ description: String) {
    self.description = description
  }
}

/// A piece of text at one place of a file.
package struct Insertion: Hashable, Sendable {
  /// Bytes before it.
  package let offset: Int
  package let text: [UInt8]
  /// How many objects and lists around the part itself were made for it.
  package let made: Int

  package init(offset: Int, text: [UInt8], made: Int) {
    (self.offset, self.text, self.made) = (offset, text, made)
  }

  package func applied(to bytes: [UInt8]) -> [UInt8] { Array(bytes[..<offset]) + text + bytes[offset...] }
}

/// What somebody else had at one place of a file, and lost to a part of ours.
package struct DisplacedPart: Sendable {
  package let value: StateValue
  /// Where the file began to be another one when it was taken out.
  package let offset: Int
  /// What stood there, up to where the file goes on as before.
  package let text: [UInt8]
  /// How many bytes were left of that.
  package let rest: Int

  package init(value: StateValue, offset: Int, text: [UInt8], rest: Int) {
    (self.value, self.offset, self.text, self.rest) = (value, offset, text, rest)
  }

  /// - Parameters:
  ///   - old: the file with it.
  ///   - new: the file without it.
  package init(of value: StateValue, from old: [UInt8], leaving new: [UInt8]) {
    let shorter = min(old.count, new.count)
    var offset = (0..<shorter).first { old[$0] != new[$0] } ?? shorter
    var end = (0..<(shorter - offset)).first { old[old.count - 1 - $0] != new[new.count - 1 - $0] } ?? shorter - offset
    // Two characters may differ in their last bytes only, and a record keeps whole ones.
    func splits(_ place: Int) -> Bool { place < old.count && old[place] & 0xC0 == 0x80 }
    while splits(offset) { offset -= 1 }
    while splits(old.count - end) { end -= 1 }
    self.init(
      value: value, offset: offset, text: Array(old[offset..<(old.count - end)]), rest: new.count - end - offset)
  }
}

/// The text of a configuration, in one of the forms that clients have. It is never written anew: pieces go in and out.
package protocol SetupText {
  /// - Throws: ``SetupProblem`` with the place of what is not of this form.
  init(_ bytes: [UInt8]) throws(SetupProblem)

  /// What stands at a place; nil: nothing.
  func value(at place: SetupPlace) throws(SetupProblem) -> StateValue?

  /// What puts a part in that is not there yet.
  func insertion(of part: SetupPart) throws(SetupProblem) -> Insertion

  /// The text without what stands at a place, and without those of the `made` objects and lists around it that are empty then. Of an element in
  /// which people have something of their own that stays.
  func removing(_ place: SetupPlace, made: Int) throws(SetupProblem) -> [UInt8]
}

extension SetupPlace {
  package func text(_ bytes: [UInt8]) throws(SetupProblem) -> any SetupText {
    switch self {
    case .field, .element: try JSONText(bytes)
    case .table: try TOMLText(bytes)
    case .lines: try MarkedText(bytes)
    }
  }

  /// Takes out what was put in.
  ///
  /// If that still stands there as it was, the rest is byte for byte what it would be without it, whatever people changed
  /// elsewhere. If they changed it itself, or put something into what was made around it, only the part goes.
  package func removing(_ insertion: Insertion, from bytes: [UInt8]) throws(SetupProblem) -> [UInt8] {
    if let range = insertion.range(in: bytes), try isSame(insertion, in: bytes) {
      let rest = Array(bytes[..<range.lowerBound] + bytes[range.upperBound...])
      if isFree(in: rest) { return rest }
    }
    let text = try text(bytes)
    return try text.value(at: self) == nil ? bytes : text.removing(self, made: insertion.made)
  }

  /// Puts back what had to make room. In a file that is as it was left then, that gives every byte of the old one; else it goes where something
  /// new would.
  package func restoring(_ old: DisplacedPart, in bytes: [UInt8]) throws(SetupProblem) -> [UInt8] {
    if old.offset >= 0, old.rest >= 0, old.offset <= bytes.count - old.rest {
      let whole = Array(bytes[..<old.offset]) + old.text + bytes[(old.offset + old.rest)...]
      if (try? text(whole).removing(self, made: 0)) == bytes { return whole }
    }
    guard let value = SetupValue(old.value) else { return bytes }
    return try text(bytes).insertion(of: SetupPart(place: self, value: value)).applied(to: bytes)
  }

  /// Whether a text can be read, and has nothing there.
  private func isFree(in bytes: [UInt8]) -> Bool {
    do throws(SetupProblem) { return try text(bytes).value(at: self) == nil } catch { return false }
  }

  /// Whether nobody has gone on behind what was put in. A line that was added to a table of ours would else become one of the table
  /// before it.
  private func isSame(_ insertion: Insertion, in bytes: [UInt8]) throws(SetupProblem) -> Bool {
    guard case .table = self else { return true }
    let old = try? text(insertion.text).value(at: self)
    return try text(bytes).value(at: self) == old
  }
}

extension Insertion {
  /// Where it stands by now: where it was put, else the only place that has it.
  fileprivate func range(in bytes: [UInt8]) -> Range<Int>? {
    func stands(at offset: Int) -> Bool {
      (0...max(0, bytes.count - text.count)).contains(offset) && text.count <= bytes.count
        && bytes[offset..<offset + text.count].elementsEqual(text)
    }
    guard let first = text.first else { return nil }
    if stands(at: offset) { return offset..<offset + text.count }
    let places = bytes.indices.lazy.filter { bytes[$0] == first && stands(at: $0) }.prefix(2)
    let found = Array(places)
    return found.count == 1 ? found[0]..<found[0] + text.count : nil
  }
}
