import MoaiFlow

extension QuestionDesk {
  /// Answers as a person types: the case of a choice does not matter, and `y` and `n` mean yes and no.
  @discardableResult
  func answer(_ id: QuestionID, loosely text: String) async throws -> QuestionStatus {
    try await answer(id, try await QuestionReader(connection: connection).status(of: id).choice(meantBy: text))
  }
}

extension QuestionStatus {
  /// The answer that a person's text means.
  func choice(meantBy text: String) throws(Failure) -> String {
    let choices = question.choices
    guard state == .open, !choices.isEmpty, !choices.contains(text) else { return text }
    let word = ["y": "yes", "n": "no"][text.lowercased()] ?? text.lowercased()
    let matches = choices.filter { $0.lowercased() == word }
    guard matches.count == 1 else {
      let list = choices.map { StateValue($0).line }.joined(separator: ", ")
      throw Failure(.no, "the answer to question \(id.revision) must be one of its choices: \(list)")
    }
    return matches[0]
  }
}
