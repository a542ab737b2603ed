import ArgumentParser
import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

/// `moai-flow doctor`: what is wrong with the setup of a project.
struct DoctorCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "doctor",
    abstract: "Diagnose setup problems and suggest fixes.",
    discussion: """
      Checks the data folder and the hub, and tests writing by reserving and releasing a name. For each coding agent, \
      checks the configuration and the client's trust and approval settings, and runs the guard hook on a test file. \
      Exits with 1 if a check reports "wrong".

      Example:
        moai-flow doctor
        moai-flow doctor --json --project ~/work/app
      """)

  @Flag(help: "Check the setup created by 'moai-flow init --user'.")
  var user = false

  @Option(help: "A folder in the project (default: the current folder).", completion: .directory)
  var project: String?

  @OptionGroup var output: OutputOptions

  func validate() throws {
    if user, project != nil {
      throw ValidationError("--user is for all projects, --project for one; give only one of them")
    }
  }

  func run() async throws {
    let site = try SetupSite(forUser: user, project: project)
    var findings = await SwarmCheck(site: site).findings()
    var probe: GuardProbe?
    do { probe = try await GuardProbe(site) } catch {
      findings.append(
        .note("guard", "not tested, because its test project cannot be created: \(Failure(error).message)"))
    }
    findings += ClientCheck(site).findings { probe?.problem(ofHook: $0) }
    let isWell = !findings.contains { $0.level == .wrong }
    if output.json {
      try output.write(["ok": .bool(isWell), "findings": .array(findings.map(\.json))])
    } else {
      for finding in findings {
        let text = "\(finding.subject): \(finding.text)" + (finding.step.map { "; \($0)" } ?? "")
        try Terminal.write(
          "\(finding.level.rawValue.padding(toLength: 5, withPad: " ", startingAt: 0)) \(text.harmless.replacing("\n", with: " "))"
        )
      }
    }
    if !isWell { throw ExitCode(Failure.Status.no.rawValue) }
  }
}
