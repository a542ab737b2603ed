import CYaml
import MoaiCRDT
import MoaiFlow
import Yams

/// The YAML between two `---` lines at the start of a Markdown file.
struct FrontMatter {
  /// Without the `---` lines.
  let lines: [Substring]

  init?(of all: [Substring]) {
    guard all.first?.trimmed == "---", let first = all.dropFirst().first(where: { !$0.trimmed.isEmpty }),
      first.first?.isLetter == true, first.contains(":"),
      let end = all.dropFirst().firstIndex(where: { $0.first == "-" && $0.trimmed == "---" })
    else { return nil }
    lines = Array(all[1..<end])
  }

  func has(_ key: String) -> Bool { lines.contains { $0.hasPrefix(key + ":") } }

  /// The fields as JSON with only strings for scalars, and the line of each `status` field by its path.
  func read() throws(PlanError) -> (fields: StateValue, statusLines: [[String]: Substring]) {
    let text = quotedLines.joined(separator: "\n")
    try FrontMatter.requireSimpleYAML(text)
    var statusLines: [[String]: Substring] = [:]
    func value(of node: Node, at path: [String]) -> StateValue {
      switch node {
      case .scalar(let scalar):
        if path.last == "status", let line = scalar.mark?.line, lines.indices.contains(line - 1) {
          statusLines[path] = lines[line - 1]
        }
        return scalar.style == .plain && ["", "~", "null"].contains(scalar.string) ? .null : StateValue(scalar.string)
      case .sequence(let nodes): return .array(nodes.enumerated().map { value(of: $1, at: path + ["\($0)"]) })
      case .mapping(let pairs):
        let fields = pairs.map { pair in
          let key = pair.key.scalar?.string ?? ""
          return (UTF8String(key), value(of: pair.value, at: path + [key]))
        }
        let unique = Dictionary(fields) { $1 }.sorted { $0.key < $1.key }
        return .object(StateObject(ascending: unique.map { StateObject.Field($0.key, $0.value) }))
      case .alias: return .null
      }
    }
    do {
      let node = try compose(yaml: text, .basic)
      return (node.map { value(of: $0, at: []) } ?? .null, statusLines)
    } catch YamlError.scanner(_, let problem, let mark, _), YamlError.parser(_, let problem, let mark, _) {
      throw PlanError("line \(mark.line + 1)", "the front matter is not valid YAML: \(problem)")
    } catch {
      throw PlanError("line 1", "the front matter is not valid YAML; check it for repeated keys and control characters")
    }
  }

  /// Tools write `content: Fix #12: paging` and `assignee: @ann` without quotes, which YAML would cut or reject.
  private var quotedLines: [Substring] {
    var blockIndent = Int.max
    return lines.indices.map { index in
      let line = lines[index]
      let indent = line.prefix { $0 == " " || $0 == "-" }.count
      guard indent <= blockIndent, let colon = line.firstRange(of: ": ") else { return line }
      let value = line[colon.upperBound...].trimmed
      let continues = lines.dropFirst(index + 1).first.map { $0.prefix { $0 == " " }.count > indent } ?? false
      blockIndent = continues && !value.isEmpty ? indent : .max
      guard
        ["content", "name", "overview", "title", "assignee", "reporter"].contains(
          line[..<colon.lowerBound].dropFirst(indent)),
        !continues, let first = value.first, !"\"'|>".contains(first), value != "[]"
      else { return line }
      return line[..<colon.upperBound] + "'" + value.replacing("'", with: "''") + "'"
    }
  }

  /// Yams recurses for each level, expands aliases without a limit, and expects text as keys. Its event parser does not.
  private static func requireSimpleYAML(_ text: String) throws(PlanError) {
    let parser = UnsafeMutablePointer<yaml_parser_t>.allocate(capacity: 1)
    yaml_parser_initialize(parser)
    defer {
      yaml_parser_delete(parser)
      parser.deallocate()
    }
    let badLine: Int? = Array((text + "\n").utf8).withUnsafeBufferPointer { bytes in
      yaml_parser_set_input_string(parser, bytes.baseAddress, bytes.count)
      var open: [(isMapping: Bool, count: Int)] = [(false, 0)]
      var event = yaml_event_t()
      while yaml_parser_parse(parser, &event) == 1, event.type != YAML_STREAM_END_EVENT {
        defer { yaml_event_delete(&event) }
        let outer = open[open.count - 1]
        switch event.type {
        case YAML_ALIAS_EVENT: return event.start_mark.line
        case YAML_SCALAR_EVENT: open[open.count - 1].count += 1
        case YAML_MAPPING_START_EVENT, YAML_SEQUENCE_START_EVENT:
          if open.count > 16 || outer.isMapping && outer.count % 2 == 0 { return event.start_mark.line }
          open[open.count - 1].count += 1
          open.append((event.type == YAML_MAPPING_START_EVENT, 0))
        case YAML_MAPPING_END_EVENT, YAML_SEQUENCE_END_EVENT: open.removeLast()
        default: break
        }
      }
      return nil
    }
    if let badLine {
      throw PlanError("line \(badLine + 2)", "front matter cannot have aliases, lists as keys, or more than 16 levels")
    }
  }

  /// The edit that changes the value on a `status:` line.
  static func edit(_ line: Substring?, from old: String, to new: String) -> [TextEdit] {
    guard let line, case let keys = line.ranges(of: "status:"), keys.count == 1, !old.isEmpty,
      let range = line[keys[0].upperBound...].firstRange(of: old)
    else { return [] }
    return [TextEdit(replacing: line[range], with: new)]
  }
}
