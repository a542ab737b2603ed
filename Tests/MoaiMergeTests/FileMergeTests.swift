import MoaiCRDT
import Testing

@testable import MoaiMerge

@Suite struct FileMergeTests {
  private func merging(
    _ base: UTF8String?, _ ours: UTF8String, _ theirs: UTF8String, _ format: DocumentFormat, _ style: FileMerge.Style
  ) -> String {
    let merge = FileMerge(base: base, ours: ours, theirs: theirs, format: format, style: style)
    return "\(merge.conflictCount): " + String(decoding: merge.text, as: UTF8.self)
  }

  @Test("a guess is a conflict, and its markers have the file's line ends")
  func markers() {
    #expect(
      merging("x\r\na o b\r\n", "X\r\nA o b\r\n", "x\r\na o B\r\n", .code, .markers)
        == "1: X\r\n<<<<<<< ours\r\nA o b\r\n=======\r\na o B\r\n>>>>>>> theirs\r\n")
  }

  @Test("the markers in a JSON file hold only the conflict")
  func json() {
    let merged = merging(
      "{\n \"a\": 1\n}\n", "{\n \"a\": 2,\n \"b\": 1\n}\n", "{\n \"a\": 3,\n \"c\": 1\n}\n", .json, .markers)
    #expect(merged == "1: {\n<<<<<<< ours\n \"a\": 2,\n=======\n \"a\": 3,\n>>>>>>> theirs\n \"b\": 1,\n \"c\": 1\n}\n")
  }

  @Test("a conflict whose sides are equal still has markers")
  func equalSides() {
    #expect(merging("[\n1\n]\n", "[\n2\n]\n", "[\n2\n]\n\n", .json, .markers).contains("<<<<<<< ours\n2\n=======\n2\n"))
    #expect(
      merging("n 1\n\nx\n", "n 2\n\nx\n", "n 2\n\ny\n", .text, .markers).hasPrefix(
        "1: <<<<<<< ours\nn 2\n=======\nn 2\n"))
  }

  @Test("two files that were added under one name are not joined")
  func bothAdded() {
    #expect(merging(nil, "a\n", "b\n", .code, .markers) == "1: <<<<<<< ours\na\n=======\nb\n>>>>>>> theirs\n")
    #expect(merging(nil, "a\n", "a\n", .code, .markers) == "0: a\n")
  }

  @Test("without markers, both blocks stay whole")
  func bothBlocks() {
    let sections = ["one", "two"].map { "\n## New\n\n```\n\($0)\n```\n\nDone.\n" }
    let merged = merging(
      "# Log\n", UTF8String("# Log\n" + sections[0]), UTF8String("# Log\n" + sections[1]), .markdown, .bothBlocks)
    #expect(merged == "1: # Log\n" + sections.joined())
  }

  @Test(
    "an extension names the format",
    arguments: [
      ("a/b.MD", .markdown), ("ci.yml", .yaml), ("x.toml", .toml), ("x.jsonc", .json), ("x.py", .code),
      ("notes", .text),
      ("notes.alice", .text), ("v1.md/notes", .text),
    ] as [(String, DocumentFormat)])
  func formats(name: String, format: DocumentFormat) { #expect(DocumentFormat(fileName: name) == format) }
}
