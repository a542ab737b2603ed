import ArgumentParser
import MoaiCRDT
import MoaiFlow

struct MemoryDelete: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "delete",
    abstract: "Delete an entry.",
    discussion: """
      Exits with 1 if the entry does not exist.

      Example:
        moai-flow memory delete research question
      """)

  var folderUse: FolderUse { .finds }

  @OptionGroup var name: MemoryNameArguments
  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let wasThere = try await target.writingMemory { memory in
      try await memory.delete(name.key, from: name.namespace)
    }
    guard wasThere else { throw Failure(.no, "there is no entry \(name.key) in \(name.namespace)") }
    if output.json { return try output.write(["deleted": true]) }
    Terminal.note("\(name.namespace) \(name.key): deleted")
  }
}
