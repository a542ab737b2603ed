import ArgumentParser
import MoaiCRDT
import MoaiFlow
import MoaiFlowHub

struct TokenTrust: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "trust",
    abstract: "Accept the tokens that an application signs.",
    discussion: """
      Registers an issuer of JWTs, and prints its id. To remove the issuer, pass that id to 'moai-flow token revoke'. \
      See docs/operate/Logins.md.

      Example:
        moai-flow token trust issuer.pub --audience hub.example.org
      """)

  @Argument(help: "The issuer's public Ed25519 key, as a PEM file.", completion: .file())
  var key: String

  @Option(help: "The value that each token must have in its 'aud' claim.")
  var audience: String

  @OptionGroup var output: OutputOptions
  @OptionGroup var tokens: TokenFileOptions

  func run() async throws {
    let input = InputFile(path: key)
    let text = try input.text()
    let new: TokenIssuer
    do { new = try TokenIssuer(publicKeyPEM: text, audience: audience) } catch {
      throw Failure(.usage, "\(error.field.text == "/audience" ? "--audience" : input.name): \(error.problem)")
    }
    guard case .file(let file) = try await tokens.place(isNew: true) else {
      throw Failure(.usage, "an issuer cannot be added over HTTP; run this command on the hub's machine, with --data")
    }
    let wasOpen = try file.read() == nil
    let issuer = try file.trust(new)
    if output.json { return try output.write(issuer.json) }
    try Terminal.write("\(issuer.id)")
    if wasOpen {
      Terminal.note(
        "every client of this hub now needs a token; to manage swarms, run 'moai-flow token create --role admin'")
    }
  }
}
