import ArgumentParser
import MoaiFlow

struct StateMerge: KeyWritingCommand {
  static let configuration = CommandConfiguration(
    commandName: "merge",
    abstract: "Write a whole document, and keep other agents' changes.",
    discussion: """
      Merges your changes since --base into the stored value, at any depth, and prints the base for your next write. If \
      another agent changed the same part, nothing is written, and the command exits with 1. Omit --base for a new key.

      Example:
        base=$(moai-flow state merge plan '{"todos": ["design"]}')
        moai-flow state merge plan '{"todos": ["design", "test"]}' --base "$base"
        moai-flow state merge notes - --string < NOTES.md
      """)

  var folderUse: FolderUse { document.base == nil ? write.use() : .finds }

  @Argument(help: "The key.")
  var key: String

  @Argument(help: "The value: JSON or plain text. Use - to read JSON from standard input.")
  var value: String

  @Flag(help: "Treat the value as plain text, even if it looks like JSON.")
  var string = false

  @OptionGroup var document: DocumentOptions
  @OptionGroup var write: WriteOptions

  func run() async throws {
    try await write.write(key, .value(try StateValue(argument: value, named: "VALUE", isText: string)), document)
  }
}
