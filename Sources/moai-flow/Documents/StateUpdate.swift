import ArgumentParser
import MoaiFlow

struct StateUpdate: KeyWritingCommand {
  static let configuration = CommandConfiguration(
    commandName: "update",
    abstract: "Apply operations at paths of a document.",
    discussion: """
      The operations apply together. They are set, remove, append, insert, move, increment and replace_text. To set or \
      remove a value that exists, pass --base, or give the value that you saw as "old". Exits with 1 on a conflict.

      Example:
        moai-flow state update plan '{"op": "append", "path": "/log", "value": "up"}'
        moai-flow state update plan '[
          {"op": "set", "path": "/todos/id=3/done", "old": false, "value": true},
          {"op": "increment", "path": "/calls", "by": 1}]'
        moai-flow state update notes '{"op": "replace_text", "old": "a", "new": "b"}'
      """)

  var folderUse: FolderUse { document.base == nil ? write.use() : .finds }

  @Argument(help: "The key.")
  var key: String

  @Argument(help: "An operation, or a list of operations, as JSON. Use - to read from standard input.")
  var operations: String

  @OptionGroup var document: DocumentOptions
  @OptionGroup var write: WriteOptions

  func run() async throws {
    let json = try StateValue(argument: operations, named: "OPERATIONS")
    let edits = try (json.arrayValue ?? [json]).enumerated().map { index, edit in
      try DocumentEdit(json: edit, at: JSONPointer("edits").appending(index))
    }
    try await write.write(key, .edits(edits), document)
  }
}
