"""Types into bound fields in Chromium, beside other pages and agents."""

import itertools
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from browser_client import HOLD_EDITS, WARNS, BrowserClientTestCase, DistantHub
from page_browser import ActionChains, Keys
from real_hub import eventually

REACT = [Path(f"/usr/share/nodejs/{name}/umd/{name}.development.js") for name in ["react", "react-dom"]]

OPEN = "window.copy = await me.state.copy('doc'); document.body.replaceChildren();"
CATCH_UP = "await copy.flush(); await new Promise(requestAnimationFrame);"
PLAIN = """
    window.field = document.body.appendChild(document.createElement(values[0]));
    window.unbind = copy.bindText(field, "/text");"""
# Strict mode runs each effect twice. The component also renders again after each change.
IN_REACT = """
    const {createElement, StrictMode, useEffect, useRef, useSyncExternalStore} = React;
    function Editor() {
      const {text} = useSyncExternalStore(copy.subscribe, copy.getSnapshot);
      PROPERTIES
      return createElement("textarea", {title: text.length, ...properties});
    }
    const root = ReactDOM.createRoot(document.body.appendChild(document.createElement("div")));
    ReactDOM.flushSync(() => root.render(createElement(StrictMode, null, createElement(Editor))));
    window.field = document.querySelector("textarea");"""
BOUND_IN_REACT = IN_REACT.replace("PROPERTIES", """
    const properties = {ref: useRef()};
    useEffect(() => copy.bindText(properties.ref.current, "/text"), []);""")
CONTROLLED_IN_REACT = IN_REACT.replace("PROPERTIES", """
    const properties = {value: text, onChange: event => copy.edit(draft => draft.value.text = event.target.value)};""")
# Counts the agent's changes that appear in the field while the page has unconfirmed edits.
COUNT_OVERLAPS = f"""
    window.overlaps = 0;
    let tokens = 1;
    const count = () => {{
      const shown = field.value.split("<").length;
      if (shown > tokens && {WARNS}) overlaps++;
      tokens = shown;
    }};
    copy.onChange(() => requestAnimationFrame(count));"""


class TypingTestCase(BrowserClientTestCase):
    def start(self, document: object, round_trip: float = 0) -> None:
        self.start_hub("--allow-origin", self.origin)
        self.swarm.set_policy({"pattern": "doc", "merge": {"/text": "text"}})
        self.agent = self.swarm.join("agent").state
        if document is not None:
            self.agent.merge("doc", document)
        distant = DistantHub(self.hub.port, round_trip)
        self.addCleanup(distant.close)
        self.page_url = distant.url

    def open_page(self, name: str = "kim", script: str = PLAIN, tag: str = "textarea") -> None:
        self.load_client(self.page_url, agent=name, token=self.token(name))
        if "React" in script:
            if not all(path.exists() for path in REACT):
                self.skipTest("there is no node-react-dom")
            for path in REACT:
                self.browser.execute_script("(0, eval)(arguments[0])", path.read_text())
        self.evaluate(OPEN + script + "field.focus();", tag)

    def select(self, start: int, end: int | None = None, direction: str = "forward") -> None:
        self.evaluate("field.setSelectionRange(...values);", start, start if end is None else end, direction)

    def shown(self) -> str:
        """The field's value, with `|` at the caret or brackets around the selection."""
        return self.evaluate("""
            await new Promise(requestAnimationFrame);
            const {value, selectionStart: start, selectionEnd: end} = field;
            return value.slice(0, start) + (start < end ? `[${value.slice(start, end)}]` : "|") + value.slice(end);""")

    def stored(self) -> object:
        self.evaluate(CATCH_UP)
        return self.agent.value("doc")["text"]

    def agent_writes(self, text: object) -> None:
        """Replaces what the current page has stored, and returns once the page has the change."""
        self.evaluate(CATCH_UP)
        self.agent.update("doc", lambda document: {**document, "text": text})
        self.evaluate(CATCH_UP)

    def shortcut(self, key: str) -> None:
        ActionChains(self.browser).key_down(Keys.CONTROL).send_keys(key).key_up(Keys.CONTROL).perform()

    def compose(self, text: str) -> None:
        length = len(text)
        self.browser.execute_cdp_cmd(
            "Input.imeSetComposition", {"text": text, "selectionStart": length, "selectionEnd": length})

    def insert(self, text: str) -> None:
        """Also ends a composition."""
        self.browser.execute_cdp_cmd("Input.insertText", {"text": text})


class SharedParagraphTests(TypingTestCase):
    def stream_tokens(self, copy: Any, tokens: list[str]) -> None:
        """The agent inserts some numbered tokens, each after the previous one."""
        for _ in range(5):
            last = tokens[-1] if tokens else "Héllo:"
            tokens.append(f"<{len(tokens)}{'😀' if len(tokens) % 20 == 0 else 'é'}>")
            with copy.edit() as draft:
                draft.value["text"] = draft.value["text"].replace(last, last + tokens[-1], 1)
            time.sleep(0.02)

    def type_beside_an_agent(self, script: str, carets: list[int]) -> None:
        self.start({"text": "Héllo: world."}, round_trip=0.2)
        # Backspaces and repeated letters make a wrong offset visible.
        keys = [[*"aa bookkeeperx", Keys.BACKSPACE, *" sees all"], [*"ZZ MISSISSIPPI Q", Keys.BACKSPACE, *"ÖÖ 1100"]]
        runs = ["aa bookkeeper sees all", "ZZ MISSISSIPPI ÖÖ 1100"]
        pages = []
        for name, caret in zip(["kim", "lee"], carets, strict=True):
            pages.append(self.open_window())
            self.open_page(name, script + COUNT_OVERLAPS)
            self.select(caret)

        tokens: list[str] = []
        with self.agent.copy("doc") as copy, ThreadPoolExecutor() as pool:
            for start, (page, typed) in itertools.product(range(0, 24, 2), zip(pages, keys, strict=True)):
                self.browser.switch_to.window(page)
                streamed = pool.submit(self.stream_tokens, copy, tokens)
                self.types(*typed[start : start + 2])
                streamed.result()
        self.swarm.state.sync("doc", all=True, timeout_ms=30_000)

        text = rest = self.agent.value("doc")["text"]
        for run in [*runs, "".join(tokens)]:
            self.assertIn(run, text)
            rest = rest.replace(run, "")
        self.assertEqual(rest, "Héllo: world.")
        self.assertEqual(list(self.agent.conflicts()), [])
        for page, run in zip(pages, runs, strict=True):
            self.browser.switch_to.window(page)
            self.assertEqual(self.shown(), text.replace(run, f"{run}|"))
            self.assertEqual(self.evaluate("return [overlaps > 0, warnings];"), [True, []])
        self.nothingWentWrong("favicon")

    @pytest.mark.essential
    def test_two_pages_and_an_agent_write_at_the_same_place(self) -> None:
        self.type_beside_an_agent(PLAIN, [6, 6])

    @pytest.mark.slow
    def test_two_react_pages_type_before_and_after_an_agent(self) -> None:
        self.type_beside_an_agent(BOUND_IN_REACT, [2, 9])

    @pytest.mark.slow
    def test_two_pages_type_before_and_after_an_agent(self) -> None:
        self.type_beside_an_agent(PLAIN, [2, 9])

    @pytest.mark.slow
    def test_two_react_pages_and_an_agent_write_at_the_same_place(self) -> None:
        self.type_beside_an_agent(BOUND_IN_REACT, [6, 6])

    def test_a_controlled_react_textarea_keeps_every_key(self) -> None:
        self.start({"text": "<>"}, round_trip=0.2)
        self.open_page(script=CONTROLLED_IN_REACT)
        self.select(1)
        for word in ["hello ", "there ", "friend"]:
            self.types(word)
            self.evaluate("await copy.changes().next();")
        self.assertEqual([self.stored(), self.shown()], ["<hello there friend>", "<hello there friend|>"])

    def replace_in_two_pages(self, start: int, end: int, *first_keys: str) -> None:
        self.start({"text": "Wait 50 s."}, round_trip=0.2)
        pages = []
        for name, number in [("kim", "60"), ("lee", "90")]:
            pages.append(self.open_window())
            self.open_page(name, PLAIN + HOLD_EDITS)
            self.select(start, end)
            self.types(*first_keys, number)
        outcomes = []
        for page in pages:
            self.browser.switch_to.window(page)
            outcomes.append(self.evaluate("release(); return copy.flush().then(() => 'saved', error => error.code);"))
        self.assertEqual(outcomes, ["saved", "merge_conflict"])
        self.assertEqual([self.stored(), self.evaluate("return field.value;")], ["Wait 60 s."] * 2)
        self.assertEqual(len(list(self.agent.conflicts())), 1)

    @pytest.mark.essential
    def test_60_and_90_over_one_selection_give_one_conflict(self) -> None:
        self.replace_in_two_pages(5, 7)

    @pytest.mark.slow
    def test_60_and_90_after_backspaces_give_one_conflict(self) -> None:
        self.replace_in_two_pages(7, 7, Keys.BACKSPACE, Keys.BACKSPACE)

    @pytest.mark.slow
    def test_two_pages_begin_an_absent_text(self) -> None:
        self.start(None, round_trip=0.2)
        pages = []
        for name in ["kim", "lee"]:
            pages.append(self.open_window())
            self.open_page(name, PLAIN + HOLD_EDITS)
            self.types(name)
        for page in pages:
            self.browser.switch_to.window(page)
            self.evaluate("release(); await copy.flush();")
        self.assertIn(self.shown(), ["kimlee|", "lee|kim"])


class BoundFieldTests(TypingTestCase):
    def open_text(self, text: object, tag: str = "textarea") -> None:
        self.start({"text": text})
        self.open_page(tag=tag)

    @pytest.mark.essential
    def test_a_composition_survives_changes_on_both_sides(self) -> None:
        self.open_text("one two")
        self.select(4)
        self.compose("に")
        self.agent_writes("😀 one two")
        self.compose("にほん")
        self.agent_writes("😀 one 2 two!")
        self.assertEqual(self.shown(), "one にほん|two")
        self.insert("日本")
        self.assertEqual([self.stored(), self.shown()], ["😀 one 日本2 two!", "😀 one 日本|2 two!"])

        self.compose("ご")
        self.agent_writes("one 日本2 two!")
        self.compose("")
        self.assertEqual([self.stored(), self.shown()], ["one 日本2 two!", "one 日本|2 two!"])

    @pytest.mark.slow
    def test_the_selection_and_the_scroll_position_stay(self) -> None:
        lines = "line\n" * 50
        self.open_text(f"one two three\n{lines}")
        self.select(4, 7, "backward")
        self.evaluate("field.scrollTop = 300;")
        for line in ["one +two three", "one +two+ three", "zero, one +two+ three and four"]:
            self.agent_writes(f"{line}\n{lines}")
        self.assertEqual(self.shown(), f"zero, one +[two]+ three and four\n{lines}")
        self.assertEqual(self.evaluate("return [field.selectionDirection, field.scrollTop];"), ["backward", 300])

    @pytest.mark.essential
    def test_undo_takes_back_only_the_own_typing_and_pasting(self) -> None:
        self.open_text("ab")
        self.select(0, 2)
        self.shortcut("c")
        self.select(1)
        self.types("xy")
        self.agent_writes("ax-yb")
        self.agent_writes("1 ax-yb")
        self.shortcut("v")
        self.assertEqual(self.shown(), "1 ax-yab|b")
        for key, expected in [("z", "1 ax-y|b"), ("z", "1 a-|b"), ("z", "1 a-|b"), ("y", "1 ax-y|b")]:
            self.shortcut(key)
            self.assertEqual([self.shown(), self.stored()], [expected, expected.replace("|", "")])

    def test_undo_in_another_input_reaches_that_input_and_spares_the_shared_text(self) -> None:
        self.open_text("")
        self.evaluate("window.query = document.body.appendChild(document.createElement('input')); query.focus();")
        self.types("typo")
        self.evaluate("field.focus();")
        self.types("notes")
        self.evaluate("query.focus();")
        for _ in range(4):
            self.shortcut("z")
        self.assertEqual([self.evaluate("return query.value;"), self.shown(), self.stored()], ["", "notes|", "notes"])

    def test_the_caret_and_undo_follow_the_exact_steps_that_a_page_has_missed(self) -> None:
        self.open_text("aaaa")
        self.select(2)
        self.types("a")
        self.evaluate(CATCH_UP + HOLD_EDITS.replace("/edits", "/open"))
        self.evaluate("for (const type of ['freeze', 'resume']) document.dispatchEvent(new Event(type));")
        with self.agent.copy("doc") as copy:
            copy.replace_text("/text", 0, 0, "aa")
        self.evaluate("release();" + CATCH_UP)
        self.assertEqual(self.shown(), "aaaaa|aa")
        self.shortcut("z")
        self.assertEqual(self.shown(), "aaaa|aa")

    @pytest.mark.essential
    def test_stored_line_ends_stay(self) -> None:
        self.open_text("a\r\nb\r\nc")
        self.select(3)
        self.agent_writes("0\r\na\r\nb\r\nc")
        self.types("x", Keys.ENTER, "y", Keys.DELETE)
        self.assertEqual([self.shown(), self.stored()], ["0\na\nbx\ny|c", "0\r\na\r\nbx\r\nyc"])

    @pytest.mark.slow
    def test_an_input_hides_line_breaks_and_keeps_them(self) -> None:
        self.open_text("a\nb", "input")
        self.select(2)
        self.agent_writes("0\na\nb")
        self.types("c")
        self.assertEqual([self.shown(), self.stored()], ["0abc|", "0\na\nbc"])

    @pytest.mark.slow
    def test_another_kind_of_value_locks_the_field_and_unbinding_frees_it(self) -> None:
        self.open_text(7)
        self.types("x")
        self.assertEqual([self.shown(), self.stored()], ["|", 7])
        self.agent.update("doc", lambda _: {})
        eventually(lambda: not self.evaluate("return field.readOnly;"))
        self.types("new")
        self.assertEqual(self.stored(), "new")
        self.evaluate("unbind();")
        self.types("!")
        self.agent_writes("newer")
        self.assertEqual([self.shown(), self.stored()], ["new!|", "newer"])
        self.evaluate("copy.bindText(field, '/text'); await copy.close();")
        self.assertEqual(self.evaluate("return [field.value, field.readOnly];"), ["newer", True])

    def test_the_next_copy_takes_over_the_field_of_a_closed_one(self) -> None:
        self.open_text("a")
        self.evaluate("window.next = await me.state.copy('doc');")
        bind = "try { next.bindText(field, '/text'); } catch (error) { return error.message; }"
        self.assertIn("already bound", self.evaluate(bind))
        self.assertIsNone(self.evaluate(f"copy.close(); window.copy = next; {bind}"))
        self.evaluate("unbind();")
        self.assertIn("already bound", self.evaluate(bind))
        self.select(1)
        self.types("b")
        self.assertEqual([self.shown(), self.stored()], ["ab|", "ab"])

    @pytest.mark.slow
    def test_an_input_beyond_the_size_limit_is_undone(self) -> None:
        self.open_text("ab")
        self.evaluate("""
            field.hidden = true;
            field.setRangeText("x".repeat(2 ** 23), 1, 1, "end");
            field.dispatchEvent(new Event("input"));""")
        self.assertEqual([self.shown(), self.stored()], ["a|b", "ab"])
        self.assertIn("would exceed", self.evaluate("return warnings[0];"))

    @pytest.mark.slow
    def test_two_fields_and_a_subscriber_edit_one_copy(self) -> None:
        self.open_text("()")
        self.evaluate("""
            window.other = document.body.appendChild(document.createElement("input"));
            copy.bindText(other, "/text");
            copy.subscribe(() => copy.value.text === "(a)" && copy.replaceText("/text", 0, 0, "> "));""")
        self.select(1)
        self.types("ab")
        self.assertEqual(self.shown(), "> (ab|)")
        self.assertEqual([self.evaluate("return other.value;"), self.stored()], ["> (ab)"] * 2)


class DeletedSentenceTests(TypingTestCase):
    def test_the_caret_stays_after_a_typed_space_whose_sentence_another_author_deletes(self) -> None:
        text = "One is first. Two is next. Three is last."
        self.start({"text": text})
        self.open_page()
        self.evaluate("window.unheld = fetch;")
        for caret, keys in itertools.product([17, 18, 26], [" ", "so "]):
            with self.subTest(caret=caret, keys=keys):
                self.agent_writes(text)
                self.evaluate("window.fetch = unheld;" + HOLD_EDITS)
                self.select(caret)
                self.types(keys)
                self.agent.update("doc", lambda _: {"text": text.replace("Two is next. ", "")})
                eventually(lambda: "Two" not in self.evaluate("return copy.unsentEdits.confirmed.text;"))
                self.evaluate("release();" + CATCH_UP)
                self.assertEqual(self.shown(), f"One is first. {keys}|Three is last.")

    def test_the_caret_passes_no_space_that_the_user_has_not_typed(self) -> None:
        self.start({"text": "One. Two is next. Three."})
        self.open_page()
        self.select(8)
        self.types(" ")
        self.select(12)
        self.agent_writes("One.  Three.")
        self.assertEqual(self.shown(), "One. | Three.")
