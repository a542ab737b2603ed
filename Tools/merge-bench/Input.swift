import MoaiCRDT
import MoaiMerge

/// Three versions of a document. `version` gets 0 for the base, and 1 or 2 for a side.
struct Input: Sendable {
  let name: String
  let format: DocumentFormat
  let version: @Sendable (Int) -> StateValue

  init(_ name: String, _ format: DocumentFormat = .text, _ version: @escaping @Sendable (Int) -> StateValue) {
    self.name = name
    self.format = format
    self.version = version
  }

  func versions() -> [StateValue] { (0...2).map(version) }
}

func text(_ count: Int, _ line: (Int) -> String) -> StateValue { StateValue((0..<count).map(line).joined()) }

func list(_ count: Int, _ item: (Int) -> StateValue) -> StateValue { .array((0..<count).map(item)) }

func object(_ count: Int, suffix: String = "", _ value: (Int) -> StateValue) -> StateValue {
  .object((try? StateObject((0..<count).map { (UTF8String(word($0) + suffix), value($0)) })) ?? .empty)
}

func word(_ number: Int) -> String { String(number, radix: 36) }

/// A number below a bound that looks random, and is the same in each run.
func scatter(_ number: Int, _ version: Int, below bound: Int) -> Int {
  var bits = UInt64(number * 3 + version + 1) &* 0x9E37_79B9_7F4A_7C15
  bits = (bits ^ bits >> 31) &* 0xBF58_476D_1CE4_E5B9
  return Int((bits >> 20) % UInt64(bound))
}

extension Input {
  /// Each side makes one edit, in different parts or at the same end.
  static let ordinary: [Input] =
    [10, 100, 1_000].map { sections in
      Input("Markdown, two edits", .markdown) { version in
        text(sections) { section in
          let verb = version > 0 && section == version * sections / 3 ? "Rewrite" : "Review"
          let items = (0..<5).map { "- [ ] \(verb) part \($0) of module \(word(section)) before the release\n" }
          return
            "## Section \(section)\n\nModule \(word(section)) keeps the records of its own area. It answers requests "
            + "from the gateway, and writes each change to the journal before it responds to the caller.\n\n"
            + items.joined() + "\n"
        }
      }
    } + [
      Input("Text, two appends") { version in
        text(version == 0 ? 1_000 : 1_001) {
          "- \($0 < 1_000 ? "entry" : "agent \(version)") \($0) was checked and is in order\n"
        }
      },
      Input("YAML, two edits", .yaml) { version in
        text(500) {
          "service-\($0):\n  image: registry/service-\($0):1.4\n  replicas: \(version > 0 && $0 == 100 * version ? 5 : 2)\n  ports:\n    - \(8_000 + $0)\n"
        }
      },
      Input("JSON list with ids, two edits") { version in
        list(800) {
          [
            "id": StateValue($0), "title": StateValue("Review module \($0)"),
            "done": .bool(version > 0 && $0 == 200 * version),
          ]
        }
      },
      Input("JSON list without ids, two appends") { version in
        list(version == 0 ? 800 : 801) {
          ["role": "assistant", "content": StateValue("Reply \($0) of agent \($0 < 800 ? 0 : version)")]
        }
      },
      Input("JSON file, two edits", .json) { version in
        let fields = (0..<1_500).map {
          "  \"package-number-\($0)\": \"1.\(version > 0 && $0 == 400 * version ? 9 : 4).0\""
        }
        return StateValue("{\n" + fields.joined(separator: ",\n") + "\n}\n")
      },
    ]

  /// Inputs of up to 512 KiB that aim at each bound of the merge.
  static let worst: [Input] = [
    Input("Random one-letter lines") { version in text(170_000) { word(scatter($0, version, below: 4)) + "\n" } },
    Input("One-letter paragraphs, scattered edits") { version in
      text(100_000) { word(version > 0 && $0 % 97 == 40 * version ? 9 : $0 % 7) + "\n\n" }
    },
    Input("Short items, scattered conflicts", .markdown) { version in
      text(49_000) { "- \(word($0))\($0 % 5 == 0 ? " \(version)" : "")\n" }
    },
    Input("Short items, shuffled", .markdown) { version in
      text(49_000) { "- \(word($0 * [1, 7_919, 104_729][version] % 49_000))\n" }
    },
    Input("Short items, moved and edited", .markdown) { version in
      text(40_000) { index in
        let item = version == 1 ? index * 7_919 % 40_000 : index
        return "- \(word(item)) \(version == 2 ? "b" : "a")\n"
      }
    },
    Input("Every line blended", .markdown) { version in
      text(30_000) { "- \(version == 1 ? "x" : "a") \(word($0)) o \(version == 2 ? "y" : "b")\n" }
    },
    Input("Every paragraph blended", .markdown) { version in
      text(24_000) { "\(version == 1 ? "x" : "a") \(word($0)) o \(version == 2 ? "y" : "b")\n\n" }
    },
    Input("Alike lines, all replaced") { version in
      text(20_000) { line in
        (0..<5).map { word(scatter(5 * line + $0, version, below: 2_000)) }.joined(separator: " ") + "\n"
      }
    },
    Input("A heading and an item in every gap", .markdown) { version in
      text(15_000) { "# \(word($0))\n- a\n" + ["", "# n\(word($0))\n", "- b\n"][version] }
    },
    Input("199 misplaced items and a conflict", .markdown) { version in
      text(24_000) {
        "# \(word($0))\n- \($0 == 9 ? "\(version)" : "a")\n"
          + ($0 % 121 == 0 ? ["", "# n\(word($0))\n", "- b\n"][version] : "")
      }
    },
    Input("Renamed parents, 40 levels deep", .code) { version in
      text(14_000) { index in
        let suffix = version == 1 && index % 40 < 39 || version == 2 && index % 40 == 39 ? " z" : ""
        return String(repeating: " ", count: index % 40) + "f \(word(index)) g\(suffix)\n"
      }
    },
    Input("YAML items, each edited twice", .yaml) { version in
      text(16_000) { "- a: \(version == 1 ? 2 : 1)\n  n: \(word($0))\n  b: \(version == 2 ? 2 : 1)\n" }
    },
    Input("TOML tables, a new key twice", .toml) { version in
      text(16_000) { "[t.\(word($0))]\na = 1\n" + (version > 0 ? "b = \(version)\n" : "") }
    },
    Input("One line, every word edited") { version in
      text(100_000) { (version > 0 && $0 % 4 == 2 * version - 2 ? "x" : word($0)) + ($0 < 99_999 ? " " : "\n") }
    },
    Input("Many short texts") { version in object(30_000) { _ in ["a\nb\n", "c\nb\n", "a\nd\n"][version] } },
    Input("Many short texts, blended") { version in object(28_000) { _ in ["a o b\n", "c o b\n", "a o d\n"][version] }
    },
    Input("Many short texts in conflict") { version in object(38_000) { _ in ["a\n", "b\n", "c\n"][version] } },
    Input("Many short JSON files") { version in
      object(22_000, suffix: ".json") { _ in ["[1]", "[1,2]", "[1,3]"][version] }
    },
    Input("Many short lists in conflict") { version in object(38_000) { _ in [["a"], ["b"], ["c"]][version] } },
    Input("List without ids, moved and edited") { version in
      list(40_000) { StateValue("\(word(version == 1 ? $0 * 7_919 % 40_000 : $0)) \(version == 2 ? "b" : "a")") }
    },
    Input("Items moved to other lists") { version in
      object(3) { $0 == version ? list(40_000) { StateValue("job \(word($0))") } : [] }
    },
    Input("JSON file, indented anew and extended", .json) { version in
      let fields = (0..<22_000).map { "\(version == 1 ? "  " : " ")\"\(word($0))\": [\(["1", "1,2", "1,3"][version])]" }
      return StateValue("{\n" + fields.joined(separator: ",\n") + "\n}\n")
    },
    Input("JSON file, a conflict in every field", .json) { version in
      StateValue("{\n" + (0..<34_000).map { " \"\(word($0))\": \(version)" }.joined(separator: ",\n") + "\n}\n")
    },
  ]
}
