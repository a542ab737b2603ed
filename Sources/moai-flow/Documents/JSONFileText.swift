import MoaiCRDT
import MoaiFlow

/// Writes a value as an indented JSON file. It keeps the indentation, the order of fields and the spelling of numbers
/// that other files have, because a value does not record them.
struct JSONFileText {
  /// The field names of the objects at one place. All items of a list share a place.
  private final class Layout {
    var ranks: [UTF8String: Int] = [:]
    var numbers: [StateValue: String] = [:]
    var children: [UTF8String?: Layout] = [:]

    func child(_ name: UTF8String?) -> Layout {
      if children[name] == nil { children[name] = Layout() }
      return children[name] ?? self
    }
  }

  private let layout = Layout()
  private let indentation: String

  /// - Parameter files: valid JSON texts. The first one decides where they differ.
  init(like files: [String] = []) {
    let secondLine = files.first?.utf8.drop { $0 != UInt8(ascii: "\n") }.dropFirst()
    let margin = String(decoding: secondLine?.prefix { $0 == 0x20 || $0 == 0x09 } ?? ""[...].utf8, as: UTF8.self)
    indentation = margin.isEmpty ? "  " : String(margin.prefix(8))
    for file in files { learn(from: Array(file.utf8)) }
  }

  private func learn(from json: [UInt8]) {
    var open: [Layout] = []
    var next = layout
    var lastString = 0..<0
    var index = 0
    while index < json.count {
      switch Unicode.Scalar(json[index]) {
      case "\"":
        let start = index
        repeat { index += json[index] == UInt8(ascii: "\\") ? 2 : 1 } while json[index] != UInt8(ascii: "\"")
        lastString = start..<index + 1
      case ":":
        guard let object = open.last, case .string(let name)? = try? JSONParser().parse(Array(json[lastString])) else {
          break
        }
        if object.ranks[name] == nil { object.ranks[name] = object.ranks.count }
        next = object.child(name)
      case "-", "0"..."9":
        let digits = json[index...].prefix { "+-.eE0123456789".utf8.contains($0) }
        if let number = try? JSONParser().parse(Array(digits)), next.numbers[number] == nil {
          next.numbers[number] = String(decoding: digits, as: UTF8.self)
        }
        index += digits.count - 1
      case "{": open.append(next)
      case "[":
        open.append(next)
        next = next.child(nil)
      case "}", "]": next = open.removeLast()
      default: break
      }
      index += 1
    }
  }

  func text(of value: StateValue) -> String {
    var text = ""
    write(value, layout, margin: "\n", to: &text)
    return text + "\n"
  }

  private func write(_ value: StateValue, _ layout: Layout, margin: String, to text: inout String) {
    let inner = margin + indentation
    switch value {
    case .array(let items) where !items.isEmpty:
      for (index, item) in items.enumerated() {
        text += (index == 0 ? "[" : ",") + inner
        write(item, layout.child(nil), margin: inner, to: &text)
      }
      text += margin + "]"
    case .object(let object) where !object.isEmpty:
      let fields = object.fields.sorted { layout.ranks[$0.name] ?? .max < layout.ranks[$1.name] ?? .max }
      for (index, field) in fields.enumerated() {
        text += (index == 0 ? "{" : ",") + inner + JSONWriter.text(.string(field.name)) + ": "
        write(field.value, layout.child(field.name), margin: inner, to: &text)
      }
      text += margin + "}"
    default: text += layout.numbers[value] ?? JSONWriter.text(value)
    }
  }
}
