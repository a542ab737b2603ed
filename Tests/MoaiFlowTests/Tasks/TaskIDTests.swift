import MoaiFlow
import Testing

@Suite("the text of cursors, task IDs and lease tokens")
struct TaskIDTests {
  private static let epoch = "0123456789abcdef"

  @Test("valid texts read back unchanged", arguments: ["-1", "-140737488355327", "-10-1", "-7-999"])
  func valid(rest: String) {
    let id = TaskIDTests.epoch + rest
    #expect(TaskID(id)?.description == id)
    #expect(LeaseToken("\(id).\(TaskIDTests.epoch)-8")?.description == "\(id).\(TaskIDTests.epoch)-8")
  }

  @Test(
    "other spellings and values out of range are rejected",
    arguments: [
      "", "-", "-0", "-01", "-+1", "--1", "-1-", "-1-0", "-1-01", "-1-1000", "-1-1-1", "-1 ", "-１", "0-1",
      "-140737488355328", "-99999999999999999999999",
    ])
  func invalid(rest: String) {
    let text = TaskIDTests.epoch + rest
    #expect(TaskID(text) == nil)
    #expect(LeaseToken("\(text).\(TaskIDTests.epoch)-8") == nil)
    #expect(LeaseToken("\(TaskIDTests.epoch)-8.\(text)") == nil)
  }

  @Test("a cursor has 16 lowercase hexadecimal digits, and may be at revision 0")
  func cursors() {
    #expect(Cursor("\(TaskIDTests.epoch)-0")?.revision == 0)
    for text in ["", "-1", "0123456789ABCDEF-1", "123456789abcdef-1", "+123456789abcdef-1", "0123456789abcdef-00"] {
      #expect(Cursor(text) == nil, "\(text)")
    }
  }
}
