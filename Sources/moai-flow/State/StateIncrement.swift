import ArgumentParser
import MoaiFlow

struct StateIncrement: KeyWritingCommand {
  static let configuration = CommandConfiguration(
    commandName: "incr",
    abstract: "Increment a counter.",
    discussion: """
      All concurrent increments are counted. The total must fit in 64 bits.

      Example:
        moai-flow state incr requests
        moai-flow state incr requests 3
        moai-flow state incr requests --by -3
      """)

  var folderUse: FolderUse { write.use() }

  @Argument(help: "The key.")
  var key: String

  @Argument(help: "The amount to add. Put a negative number last, after --. (default: 1)")
  var amount: Int64?

  @Option(parsing: .unconditional, help: "The amount to add, given as an option. Accepts a negative number without --.")
  var by: Int64?

  @OptionGroup var write: WriteOptions

  func validate() throws {
    guard amount == nil || by == nil else {
      throw ValidationError("the amount was given twice; pass either AMOUNT or --by")
    }
  }

  func run() async throws {
    try await write.write(key) { WriteRequest($0, .operations([.increment(amount ?? by ?? 1)])) }
  }
}
