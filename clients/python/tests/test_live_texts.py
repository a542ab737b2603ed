"""Streaming, typing, the outcomes of edits, and read-only copies. async_tests/test_shared.py also runs these."""

import contextlib
import os
import signal

import pytest
from moaiflow import EditRejected, Hub, HubError
from real_hub import HubTests, SharedHubTests, eventually, rewrite, together

TYPED = {"pattern": "doc", "merge": {"/text": "text"}}


def append(copy, token: str):
    with copy.edit() as draft:
        draft.value["text"] += token
    return draft.outcome


@contextlib.contextmanager
def stopped(hub):
    """The hub decides no edit during the block."""
    hub.process.send_signal(signal.SIGSTOP)
    try:
        os.waitpid(hub.process.pid, os.WUNTRACED)
        yield
    finally:
        hub.process.send_signal(signal.SIGCONT)


class LiveTextTests(SharedHubTests):
    def copies(self, text: str, *, is_typed: bool = True) -> list:
        if is_typed:
            self.swarm.set_policy(TYPED)
        self.alice.state.merge("doc", {"text": text}, base=0)
        return [member.state.copy("doc") for member in (self.alice, self.bob)]

    def settled_text(self, *copies) -> str:
        self.swarm.state.sync("doc", timeout_ms=30_000, all=True)
        value = self.swarm.state.value("doc")
        self.assertEqual([copy.value for copy in copies], [value] * len(copies))
        return value["text"]

    def test_streamed_tokens_share_entries_and_listeners_get_whole_lines(self) -> None:
        writer, watcher = self.copies("title 😀\n", is_typed=False)
        changes = watcher.changes()
        tokens = [f"é{number}😀 " for number in range(2000)]
        for token in tokens:
            append(writer, token)
        writer.flush()
        self.assertEqual(self.settled_text(writer, watcher), "title 😀\n" + "".join(tokens))
        watcher.close()
        steps = [step for change in changes for step in change.patch]
        self.assertLess(len(steps), 1000)
        self.assertEqual({(step["path"], step["line"], len(step)) for step in steps}, {("/text", 2, 4)})
        self.assertEqual([step["old"] for step in steps], ["", *(step["new"] for step in steps[:-1])])
        self.assertEqual(steps[-1]["new"], "".join(tokens))

    def test_the_runs_of_two_typists_at_one_place_stay_whole(self) -> None:
        copies = self.copies("")
        runs = ["aaa bbb é😀 " * 20, "XXX_YYY_Ü😁_" * 20]

        def type_run(copy, run: str) -> None:
            for count, key in enumerate(run[1:], 1):
                with copy.edit() as draft:
                    text = draft.value["text"]
                    caret = text.index(run[:count]) + count
                    draft.value["text"] = text[:caret] + key + text[caret:]
                if count % 7 == 0:
                    draft.outcome.wait()

        # A run's first key could go anywhere, so both are typed before either author can see the other's.
        with stopped(self.hub):
            for copy, run in zip(copies, runs, strict=True):
                copy.replace_text("/text", 0, 0, run[0])
        together(*(lambda each=each: type_run(*each) for each in zip(copies, runs, strict=True)))
        self.assertIn(self.settled_text(*copies), ["".join(runs), "".join(reversed(runs))])
        self.assertEqual(list(self.swarm.state.conflicts()), [])

    def test_60_and_90_give_one_conflict(self) -> None:
        copies = self.copies("wait 30 s")
        outcomes = []
        with stopped(self.hub):
            for copy, digit in zip(copies, "69", strict=True):
                # Each author selects the number and types two keys.
                outcomes.append([copy.replace_text("/text", 5, 7, digit), copy.replace_text("/text", 6, 6, "0")])
        text = self.settled_text(*copies)
        self.assertIn(text, ["wait 60 s", "wait 90 s"])
        statuses = [[outcome.status for outcome in each] for each in outcomes]
        self.assertEqual(statuses[::1 if "60" in text else -1], [["accepted"] * 2, ["rejected"] * 2])
        self.assertEqual(len(list(self.swarm.state.conflicts())), 1)
        loser = copies["60" in text]
        self.assertRaises(EditRejected, loser.flush)

    def test_an_edit_moves_past_the_text_that_arrived_while_its_draft_was_open(self) -> None:
        self.swarm.set_policy(TYPED)
        self.alice.state.merge("doc", {"text": "ask"}, base=0)
        copy = self.alice.state.copy("doc")
        with copy.edit() as draft:
            draft.value["text"] += " Kim"
            rewrite(self.bob.state, "doc", lambda value: {"text": "😀 " + value["text"]})
            eventually(lambda: copy.value == {"text": "😀 ask"})
        self.assertEqual(copy.value, {"text": "😀 ask Kim"})
        self.assertEqual(self.settled_text(copy), "😀 ask Kim")

    def test_an_outcome_follows_its_own_edit(self) -> None:
        copy, other = self.copies("one\ntwo\n", is_typed=False)
        with stopped(self.hub):
            outcome = append(copy, "three\n")
            self.assertRaises(TimeoutError, outcome.wait, timeout=0.01)
            self.assertEqual(outcome.status, "pending")
        outcome.wait(timeout=30)
        self.assertEqual((outcome.status, outcome.rejection), ("accepted", None))
        self.assertEqual(append(copy, "").status, "accepted")
        with copy.edit() as draft:
            self.assertRaises(RuntimeError, lambda: draft.outcome)
            other.replace_text("/text", 4, 7, "2").wait()
            draft.value["text"] = "one\ntwice\nthree\n"
        with self.assertRaises(EditRejected) as raised:
            draft.outcome.wait()
        self.assertIs(raised.exception, draft.outcome.rejection)
        self.assertEqual(raised.exception.patch, [{"path": "/text", "line": 2, "old": "two\n", "new": "twice\n"}])
        self.assertRaises(EditRejected, copy.flush)

    def test_replace_text_counts_characters_and_checks_its_arguments(self) -> None:
        copy, _ = self.copies("é😀b")
        for arguments in [("/none", 0, 0, "x"), ("text", 0, 0, "x"), ("/text", 2, 1, "x"), ("/text", 0, 4, "x"),
                          ("/text", -1, 0, "x"), ("/text", 0, 0, "\ud800")]:
            self.assertRaises(ValueError, copy.replace_text, *arguments)
        self.assertRaises(TypeError, copy.replace_text, "/text", 0, 0, 5)
        self.assertRaises(TypeError, self.alice.state.copy("count", "counter").replace_text, "", 0, 0, "x")
        copy.replace_text("/text", 2, 3, "c").wait()
        self.assertEqual(self.swarm.state.value("doc"), {"text": "é😀c"})

    def test_the_edit_that_passes_the_size_limit_raises_and_the_others_arrive(self) -> None:
        self.swarm.hub.create_swarm("small", {"limits": {"value_bytes": 2000}})
        state = self.swarm.hub.swarm("small").join("ann").state
        state.merge("doc", {"text": ""})
        with contextlib.closing(state.copy("doc")) as copy:
            for _ in range(221):
                append(copy, '😀"\na')
            with self.assertRaisesRegex(ValueError, "doc would have 2001 bytes, but the limit is 2000"):
                append(copy, "a")
        self.assertEqual(len(state.value("doc")["text"]), 221 * 4)

    @pytest.mark.real_time
    @pytest.mark.slow
    def test_a_document_grows_to_8_mib_and_opens_again(self) -> None:
        writer, watcher = self.copies("", is_typed=False)
        size = (8 << 20) - len('{"text":""}')
        for start in range(0, size, 700_000):
            append(writer, "x" * min(700_000, size - start))
        self.assertRaises(ValueError, append, writer, "x")
        writer.flush()
        watcher.flush()
        self.assertEqual([len(copy.value["text"]) for copy in (watcher, self.bob.state.copy("doc"))], [size] * 2)


class ObserverTests(HubTests):
    def test_an_observer_follows_a_key_across_a_restart_and_cannot_edit(self) -> None:
        admin = self.hub.admin()
        self.addCleanup(admin.close)
        observer = Hub(f"http://127.0.0.1:{self.hub.port}", token=admin.create_token("observer")["token"])
        self.addCleanup(observer.close)
        state = admin.swarm().join("ann").state
        state.merge("doc", {"text": "a\n"})
        writer = state.copy("doc")
        with self.assertRaises(HubError) as raised:
            observer.swarm().join("eve").state.copy("doc")
        self.assertEqual(raised.exception.status, 403)
        copies = [observer.swarm().state.copy("doc"), observer.swarm().join("eve").state.copy("doc", read_only=True)]
        self.assertEqual([(copy.value, copy.is_read_only) for copy in copies], [({"text": "a\n"}, True)] * 2)
        with self.assertRaisesRegex(RuntimeError, "the copy of doc is read-only"):
            append(copies[0], "x")
        append(writer, "😀")
        eventually(lambda: all(copy.value == {"text": "a\n😀"} for copy in copies))
        self.assertEqual([each["copy_id"] for each in state.sync("doc", all=True)["copies"]], [writer.id])
        copies.pop().close()
        self.hub.kill()
        self.hub.start()
        append(writer, "b")
        eventually(lambda: copies[0].value == {"text": "a\n😀b"})
        copies[0].flush()
