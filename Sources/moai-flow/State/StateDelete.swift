import ArgumentParser
import MoaiCRDT
import MoaiFlow

struct StateDelete: KeyWritingCommand {
  static let configuration = CommandConfiguration(
    commandName: "delete",
    abstract: "Delete a key and its value.",
    discussion: """
      Exits with 1 if the key does not exist.

      Example:
        moai-flow state delete report
        moai-flow state delete report --if-revision 17
      """)

  var folderUse: FolderUse { .finds }

  @Argument(help: "The key.")
  var key: String

  @Option(help: "Delete only if the key is at this revision.")
  var ifRevision: RevisionReference?

  @OptionGroup var write: WriteOptions

  func run() async throws {
    let (outcome, result, after) = try await write.perform(key) { key in
      WriteRequest(key, .delete, ifRevision: ifRevision)
    }
    guard result.changed else { throw Failure(.no, "\(key): there is no such key") }
    guard write.output.json else { return Terminal.note("\(key): deleted at revision \(outcome.revision)") }
    try write.output.write(["revision": .int(outcome.revision), "cursor": StateValue(after.cursor.description)])
  }
}
