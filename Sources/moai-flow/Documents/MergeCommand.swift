import ArgumentParser
import Foundation
import MoaiFlow

/// `moai-flow merge`: the three-way merge of documents, on files.
struct MergeCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "merge", abstract: "Merge two versions of a JSON or text file.",
    discussion: """
      Prints the merged file as UTF-8, and changes none of the three. Files that end with .json are merged as JSON, and printed \
      with their fields in the order of OURS. Other files are merged as text. On a conflict, prints each conflict to \
      standard error and exits with 1.

      Example:
        moai-flow merge base.json ours.json theirs.json > merged.json
      """)

  @Argument(help: "The version that both sides started from.", completion: .file())
  var base: String

  @Argument(help: "The first version. Its insertions come first.", completion: .file())
  var ours: String

  @Argument(help: "The second version.", completion: .file())
  var theirs: String

  @Option(
    help: ArgumentHelp(
      #"Rules for parts of a JSON file, as in a key policy, such as '{"/updated_at": "last"}'."#, valueName: "json"))
  var rules: String?

  @OptionGroup var output: OutputOptions

  /// Indented JSON takes more bytes than the same value in a swarm.
  private static let limits = JSONLimits(bytes: 16 << 20, depth: ValueLimits.default.depth)

  func run() async throws {
    let rules = try mergeRules()
    let files = [base, ours, theirs].map { InputFile(path: $0) }
    let isJSON = files.contains { $0.path.lowercased().hasSuffix(".json") }
    let saved = try files.map { try $0.text(limit: MergeCommand.limits.bytes) }
    // An editor that converts all line endings has not changed the lines.
    let isCRLF = saved.map { $0.contains("\r\n") }
    let isMixed = saved.contains { $0.contains("\r\n") && $0.contains { $0 == "\n" } }
    let texts = isMixed ? saved : saved.map { $0.replacing("\r\n", with: "\n") }
    let values = try zip(files, texts).map { file, text -> StateValue in
      guard isJSON else { return StateValue(text) }
      do { return try JSONParser(limits: MergeCommand.limits).parse(text) } catch {
        // Version control gives an empty base for a file that both sides added.
        if file.path == base, text.isEmpty { return .null }
        throw Failure(.usage, "\(file.name): \(error)")
      }
    }
    let outcome = DocumentMerge().merge(
      base: isJSON && texts[0].isEmpty ? nil : values[0], stored: values[1], written: values[2], rules: rules)
    if output.json { try output.write(MergeOutcome.form.json(of: outcome)) }
    guard let merged = outcome.value else {
      for conflict in outcome.conflicts where !output.json {
        for line in DiffText.lines(of: conflict, labels: ["base", "ours", "theirs"]) { Terminal.writeError(line) }
      }
      throw Failure(.no, outcome.conflicts.count == 1 ? "1 conflict" : "\(outcome.conflicts.count) conflicts")
    }
    guard !output.json else { return }
    let text = isJSON ? JSONFileText(like: Array(texts.dropFirst())).text(of: merged) : merged.stringValue ?? ""
    let needsCRLF = !isMixed && (isCRLF[0] == isCRLF[1] ? isCRLF[2] : isCRLF[1])
    try Terminal.write(byteOrderMark + (needsCRLF ? text.replacing("\n", with: "\r\n") : text).utf8)
  }

  private func mergeRules() throws -> MergeRules {
    guard let rules else { return MergeRules() }
    do { return try MergeRules(json: try JSONParser().parse(rules)) } catch {
      throw Failure(.usage, "--rules: \(error)")
    }
  }

  /// The UTF-8 mark that OURS begins with, if any. Reading the text has removed it.
  private var byteOrderMark: [UInt8] {
    let mark: [UInt8] = [0xEF, 0xBB, 0xBF]
    let url = URL(filePath: ours).resolvingSymlinksInPath()
    guard (try? url.resourceValues(forKeys: [.isRegularFileKey]))?.isRegularFile == true,
      let start = try? FileHandle(forReadingFrom: url).read(upToCount: mark.count)
    else { return [] }
    return start.elementsEqual(mark) ? mark : []
  }
}
