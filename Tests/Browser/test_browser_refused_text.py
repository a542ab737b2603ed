"""A bound field keeps a text that the schema refuses, and saves it once it is valid."""

import pytest
from browser_client import HOLD_EDITS, WARNS
from page_browser import Keys
from real_hub import eventually
from test_browser_typing import TypingTestCase

REPORTING = """
    window.errors = [];
    window.field = document.body.appendChild(document.createElement(values[0]));
    window.unbind = copy.bindText(field, "/text", {onError: error => errors.push(error.code)});"""
FLUSH = "return copy.flush().then(() => 'saved', error => error.code);"
# Holds the requests after the next one until the test calls `release()`, and the next one until `releaseFirst()`.
HOLD_TWO_REQUESTS = HOLD_EDITS + """
    const held = fetch;
    const first = new Promise(resolve => window.releaseFirst = resolve);
    window.fetch = async (url, options) => {
      if (!url.endsWith("/edits")) return real(url, options);
      window.fetch = held;
      window.isSending = true;
      await first;
      return real(url, options);
    };"""


class RefusedTextTests(TypingTestCase):
    def open_field(self, text: str, limits: object, *, is_typed: bool = True, script: str = REPORTING) -> None:
        self.start({"text": text, "is_draft": False})
        final = {"properties": {"is_draft": {"const": False}, "text": limits}}
        schema = {"anyOf": [final, {"properties": {"is_draft": {"const": True}}}]}
        self.swarm.set_policy({"pattern": "doc", "merge": {"/text": "text"} if is_typed else {}, "schema": schema})
        self.open_page(script=script)

    def clear(self) -> None:
        self.shortcut("a")
        self.types(Keys.BACKSPACE)

    def settled(self) -> list[object]:
        """Without a flush, waits for all outcomes. Returns the field, its validity and the hub's text."""
        eventually(lambda: self.evaluate("return copy.status.pendingEdits === 0;"))
        return [self.shown(), self.evaluate("return field.matches(':valid');"), self.agent.value("doc")["text"]]

    def retype(self, *, is_typed: bool) -> None:
        self.open_field("Broken kettle", {"minLength": 3}, is_typed=is_typed)
        self.clear()
        self.assertEqual(self.settled(), ["|", False, "Broken kettle"])
        self.assertEqual(self.evaluate(f"return [errors, {WARNS}];"), [["schema_violation"], True])
        self.types("Re")
        self.assertEqual(self.settled(), ["Re|", False, "Broken kettle"])
        self.assertEqual([self.evaluate(FLUSH), self.evaluate(FLUSH)], ["schema_violation"] * 2)
        self.types("fund")
        self.assertEqual(self.settled(), ["Refund|", True, "Refund"])
        self.assertEqual([self.evaluate(FLUSH), self.evaluate(f"return [warnings, {WARNS}];")], ["saved", [[], False]])

    @pytest.mark.essential
    def test_a_required_text_can_be_cleared_and_retyped(self) -> None:
        self.retype(is_typed=True)

    def test_a_string_without_a_merge_rule_can_be_cleared_and_retyped(self) -> None:
        self.retype(is_typed=False)

    def test_keys_before_and_after_the_refusal_arrives_are_saved_in_order(self) -> None:
        self.open_field("Broken kettle", {"minLength": 1}, script=REPORTING + HOLD_TWO_REQUESTS)
        self.clear()
        eventually(lambda: self.evaluate("return window.isSending;"))
        self.types("Ref")
        self.evaluate("releaseFirst();")
        eventually(lambda: self.evaluate("return errors.length;"))
        self.types("und")
        self.assertEqual(self.shown(), "Refund|")
        self.assertEqual(self.evaluate("release();" + FLUSH), "saved")
        self.assertEqual(self.settled(), ["Refund|", True, "Refund"])

    def test_a_flush_waits_for_the_keys_that_follow_a_valid_text(self) -> None:
        self.open_field("ab", {"minLength": 1, "maxLength": 3})
        self.clear()
        self.settled()
        self.evaluate(HOLD_EDITS)
        self.types("wxyz")
        self.assertEqual(self.evaluate("release();" + FLUSH), "schema_violation")
        self.assertEqual(self.settled(), ["wxyz|", False, "w"])

    def test_a_key_that_the_hub_accepts_after_a_refused_one_appears_once(self) -> None:
        self.open_field("abc", {"maxLength": 5}, script=REPORTING + HOLD_TWO_REQUESTS)
        self.select(3)
        self.insert("defg")
        eventually(lambda: self.evaluate("return window.isSending;"))
        self.select(0)
        self.types("x")
        self.evaluate("releaseFirst(); release();")
        self.assertEqual(self.settled(), ["x|abcdefg", False, "xabc"])
        self.select(8)
        self.types(*[Keys.BACKSPACE] * 3)
        self.assertEqual(self.settled(), ["xabcd|", True, "xabcd"])

    def test_a_refused_text_shows_other_changes_and_is_saved_once_they_make_it_valid(self) -> None:
        self.open_field("one two", {"maxLength": 9})
        self.select(7)
        self.insert(" three")
        self.assertEqual(self.settled(), ["one two three|", False, "one two"])
        self.agent.update("doc", lambda document: document | {"text": "1 two"})
        eventually(lambda: self.shown() == "1 two three|")
        self.agent.update("doc", lambda document: document | {"is_draft": True})
        eventually(lambda: self.agent.value("doc")["text"] == "1 two three")
        self.assertEqual(self.settled(), ["1 two three|", True, "1 two three"])

    def test_a_blend_with_another_authors_change_waits_for_the_user(self) -> None:
        self.open_field("Broken kettle", {"minLength": 1})
        self.clear()
        self.settled()
        self.agent.update("doc", lambda document: document | {"text": "Broken toaster"})
        self.assertEqual(self.evaluate(FLUSH), "schema_violation")
        self.assertEqual(self.settled(), ["|toaster", False, "Broken toaster"])
        self.types("A ")
        self.assertEqual(self.settled(), ["A |toaster", True, "A toaster"])

    def test_undo_returns_to_the_stored_text(self) -> None:
        self.open_field("Broken kettle", {"minLength": 1})
        self.clear()
        self.settled()
        self.shortcut("z")
        self.assertEqual([*self.settled(), self.evaluate(FLUSH)], ["Broken kettle|", True, "Broken kettle", "saved"])

    def test_unbinding_and_closing_report_a_text_that_is_not_saved(self) -> None:
        self.open_field("Broken kettle", {"minLength": 1})
        self.clear()
        self.settled()
        self.evaluate("unbind();")
        self.assertEqual([self.evaluate(FLUSH), self.evaluate(FLUSH)], ["schema_violation", "saved"])
        self.assertEqual(self.settled(), ["|", True, "Broken kettle"])
        self.evaluate("copy.bindText(field, '/text');")
        self.clear()
        self.settled()
        self.assertIn('the input at "/text" is not saved', self.evaluate("return warnings[0];"))
        self.assertEqual(self.evaluate("return copy.close().catch(error => error.code);"), "schema_violation")

    def test_a_store_forgets_the_refusals_of_a_text_that_is_saved(self) -> None:
        stored = "await copy.close(); window.copy = await me.state.copy('doc', 'document', {store: 'tests'});"
        self.open_field("Broken kettle", {"minLength": 1}, script=stored + REPORTING)
        self.clear()
        self.settled()
        self.assertEqual(self.evaluate("return copy.refusedEdits.length;"), 1)
        self.types("Refund")
        self.assertEqual(self.settled(), ["Refund|", True, "Refund"])
        self.assertEqual(self.evaluate("return copy.refusedEdits;"), [])
