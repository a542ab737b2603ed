import Testing

@testable import ArgumentParser
@testable import moai_flow

/// `Tools/debug-swiftc` turns off the validation that a debug build of ArgumentParser does in every run.
@Suite("Command declarations") struct CommandDeclarationTests {
  @Test("every command passes ArgumentParser's validation")
  func everyCommandIsValid() throws {
    try validate(MoaiFlowCommand.self)
  }

  @Test("the validation finds two options of the same name")
  func duplicateNamesAreFound() {
    struct Child: ParsableCommand {
      @Flag(name: .customLong("all")) var first = false
      @Flag(name: .customLong("all")) var second = false
    }
    struct Parent: ParsableCommand {
      static let configuration = CommandConfiguration(subcommands: [Child.self])
    }
    #expect(throws: (any Error).self) { try validate(Parent.self) }
  }

  private func validate(_ command: any ParsableCommand.Type) throws {
    try command._validate(parent: nil)
    for subcommand in command.configuration.subcommands { try validate(subcommand) }
  }
}
