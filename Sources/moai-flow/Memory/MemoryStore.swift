import ArgumentParser
import MoaiFlow

struct MemoryStore: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "store",
    abstract: "Store a value, replacing any existing value.",
    discussion: """
      Example:
        moai-flow memory store research question 'why is it slow?'
        moai-flow memory store research notes/1 '2 of 3' --string
        summarize | moai-flow memory store research summary -
      """)

  var folderUse: FolderUse { .writes }

  @OptionGroup var name: MemoryNameArguments

  @Argument(help: "The value: JSON or plain text. Use - to read JSON from standard input.")
  var value: String

  @Flag(help: "Treat the value as plain text, even if it looks like JSON.")
  var string = false

  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let value = try StateValue(argument: value, named: "VALUE", isText: string)
    let stored = try await target.writingMemory { memory in
      try await memory.store(value, as: name.key, in: name.namespace)
    }
    if let stored, output.json { try output.write(stored.json) }
  }
}
