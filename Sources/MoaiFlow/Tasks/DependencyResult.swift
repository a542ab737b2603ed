import MoaiCRDT

/// The result of a task that a claimed task depends on.
public struct DependencyResult: Sendable, Hashable {
  public let task: TaskID
  public let number: Int?
  public let title: String
  /// Nil if the task has no result, or if the result has more than 2,000 bytes.
  public let result: StateValue?
  /// The start of a result that was too large to include. Read the task to get all of it.
  public let resultPreview: String?

  private static let resultBytes = 2_000
  private static let previewLength = 400

  static let form = JSONRecord<DependencyResult>(
    .field("id", \.task, .task), .optional("number", \.number, .count), .field("title", \.title, .string),
    .optional("result", \.result, .anything), .optional("result_preview", \.resultPreview, .string)
  ) { DependencyResult(task: $0, number: $1, title: $2, result: $3, resultPreview: $4) }
}

extension DependencyResult {
  init(_ task: TaskID, _ record: TaskRecord) {
    let large = record.result.flatMap { $0.encodedSize > DependencyResult.resultBytes ? $0 : nil }
    let preview = large.map {
      String(($0.stringValue ?? JSONWriter.text($0)).unicodeScalars.prefix(Self.previewLength))
    }
    self.init(
      task: task, number: record.number, title: record.specification.label,
      result: large == nil ? record.result : .none, resultPreview: preview)
  }
}
