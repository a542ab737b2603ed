import ArgumentParser
import MoaiFlow

/// `moai-flow resolve`: the stateless resolver on a file or on standard input.
struct Resolve: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "resolve", abstract: "Resolve conflicting versions of a key.",
    discussion: """
      Reads {"state_key": "…", "versions": […]} or a plain array of versions, and prints the resolved version. The \
      output is also valid input. On any error, prints one line to standard error and exits with 2.

      Example:
        moai-flow resolve --strategy crdt <<< '[
          {"state_key": "n", "value": 100, "version": 1,
           "timestamp": "2025-11-29T10:00:00Z", "agent_id": "a",
           "crdt_type": "counter"},
          {"state_key": "n", "value": 150, "version": 1,
           "timestamp": "2025-11-29T10:00:00Z", "agent_id": "b",
           "crdt_type": "counter"}]'
      """)

  @Argument(help: "The file that contains the versions. Omit it to read from standard input.", completion: .file())
  var file: String?

  @Option(
    help: """
      How to resolve the conflict. 'lww' picks the newest version, 'vector' uses causal order, and 'crdt' merges the \
      contributions of all agents.
      """)
  var strategy: StrategyName

  @Flag(
    help: """
      Read one document per line and print one result per line: a version, or {"error": {"field": …, "detail": …}}. \
      Exits with 2 if any line fails.
      """)
  var lines = false

  @OptionGroup var output: OutputOptions

  func run() throws {
    let request = ResolveRequest(strategy: strategy.strategy)
    let input = InputFile(path: file ?? "-")
    do {
      if lines { try answerEachLine(of: input, request) } else { try answerOnce(input, request) }
    } catch let failure as Failure {
      Terminal.writeError("moai-flow resolve: \(failure.message)")
      throw ExitCode(failure.status.rawValue)
    }
  }

  private func answerOnce(_ input: InputFile, _ request: ResolveRequest) throws(Failure) {
    let document = try input.json(limits: ResolveRequest.limits)
    let answer: StateValue
    do { answer = try request.answer(document) } catch { throw Failure(.usage, "\(error)") }
    try output.write(answer)
  }

  /// Every line has its answer, an empty one too, so that the two can be read side by side.
  private func answerEachLine(of input: InputFile, _ request: ResolveRequest) throws {
    var hasFailed = false
    try input.lines(limit: ResolveRequest.maxBytes) { line, _ throws(Failure) in
      let answer: StateValue
      do throws(ResolveFault) {
        answer = try request.answer(line)
      } catch {
        hasFailed = true
        answer = error.json
      }
      try output.write(answer)
    }
    if hasFailed { throw ExitCode(Failure.Status.usage.rawValue) }
  }
}

enum StrategyName: String, ExpressibleByArgument, CaseIterable {
  case lww, vector, crdt

  var strategy: ResolutionStrategy {
    switch self {
    case .lww: .lww
    case .vector: .vector
    case .crdt: .crdt
    }
  }
}
