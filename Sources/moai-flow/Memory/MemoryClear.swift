import ArgumentParser
import MoaiCRDT
import MoaiFlow

struct MemoryClear: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "clear",
    abstract: "Delete all entries in a namespace.",
    discussion: """
      Asks for confirmation in a terminal. Otherwise, --yes is required.

      Example:
        moai-flow memory clear research --yes
      """)

  var folderUse: FolderUse { .finds }

  @Argument(help: "The namespace.")
  var namespace: String

  @OptionGroup var confirmation: Confirmation
  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    guard
      try confirmation.isGiven(for: "Delete every entry of \(namespace)?", doing: "clearing \(namespace)")
    else { throw Failure(.no, "\(namespace) was not cleared") }
    let count = try await target.writingMemory { try await $0.clear(namespace) }
    if output.json { return try output.write(["deleted": .int(Int64(count))]) }
    Terminal.note("\(namespace): \(count) \(count == 1 ? "entry" : "entries") deleted")
  }
}
