import ArgumentParser
import MoaiFlow

struct StateAdd: KeyWritingCommand {
  static let configuration = CommandConfiguration(
    commandName: "add",
    abstract: "Add an element to a set.",
    discussion: """
      If another agent removes the element without having seen this addition, the addition wins.

      Example:
        moai-flow state add tasks task-7
        moai-flow state add versions 2.10 --string
      """)

  var folderUse: FolderUse { write.use() }

  @Argument(help: "The key.")
  var key: String

  @Argument(help: "The element: JSON or plain text. Use - to read JSON from standard input.")
  var element: String

  @Flag(help: "Treat the value as plain text, even if it looks like JSON.")
  var string = false

  @OptionGroup var write: WriteOptions

  func run() async throws {
    let element = try StateValue(argument: element, named: "ELEMENT", isText: string)
    try await write.write(key) { WriteRequest($0, .operations([.add(element)])) }
  }
}

struct StateRemove: KeyWritingCommand {
  static let configuration = CommandConfiguration(
    commandName: "remove",
    abstract: "Remove an element from a set.",
    discussion: """
      With --base, the element is kept if it was added after that revision.

      Example:
        moai-flow state remove tasks task-7
        moai-flow state remove tasks task-7 --base 17
      """)

  var folderUse: FolderUse { .finds }

  @Argument(help: "The key.")
  var key: String

  @Argument(help: "The element: JSON or plain text. Use - to read JSON from standard input.")
  var element: String

  @Flag(help: "Treat the value as plain text, even if it looks like JSON.")
  var string = false

  @Option(help: "The revision or cursor that you last read (default: the latest).")
  var base: RevisionReference?

  @OptionGroup var write: WriteOptions

  func run() async throws {
    let element = try StateValue(argument: element, named: "ELEMENT", isText: string)
    try await write.write(key) { WriteRequest($0, .operations([.remove(element)]), base: base) }
  }
}
