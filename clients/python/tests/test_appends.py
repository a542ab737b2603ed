"""`append_text` against a real hub. async_tests/test_shared.py also runs these."""

import functools
from dataclasses import dataclass
from unittest import mock

from real_hub import SharedHubTests, together


@dataclass
class Message:
    id: int
    text: str | None = None

    def __post_init__(self) -> None:
        pass


@dataclass
class Chat:
    messages: list[Message]


class AppendTests(SharedHubTests):
    def test_two_streams_into_one_text_each_stay_in_one_piece(self) -> None:
        copies = [member.state.copy("doc", initial={"text": ""}) for member in (self.alice, self.bob)]
        streams = [[f"{name}{number} " for number in range(150)] for name in "aé"]

        def stream(copy, tokens) -> None:
            for number, token in enumerate(tokens):
                outcome = copy.append_text("/text", token)
                if number % 10 == 3:
                    outcome.wait()
            copy.flush()

        together(*map(functools.partial(functools.partial, stream), copies, streams))
        first, second = map("".join, streams)
        self.assertIn(self.swarm.state.value("doc")["text"], (first + second, second + first))

    def test_a_new_run_starts_at_the_end_of_the_text(self) -> None:
        first, second = (member.state.copy("doc") for member in (self.alice, self.bob))
        for copy, text, new_run in ((first, "a", False), (second, "X", False), (first, "b", False), (first, "c", True)):
            copy.flush()
            copy.append_text("/text", text, new_run=new_run).wait()
        self.assertEqual(first.value, {"text": "abXc"})

    def test_a_typed_copy_appends_to_an_item_without_converting_the_document(self) -> None:
        copy = self.alice.state.copy("chat", Chat, initial=Chat([Message(7)]))
        with mock.patch.object(Message, "__post_init__") as validate:
            for token in "abc":
                copy.append_text("/messages/id=7/text", token)
        validate.assert_not_called()
        with copy.edit() as draft:
            draft.value.messages.insert(0, Message(6, "first"))
        copy.append_text("/messages/id=7/text", "d").wait()
        self.assertEqual(copy.value, Chat([Message(6, "first"), Message(7, "abcd")]))

    def test_an_invalid_append_changes_nothing(self) -> None:
        value = {"list": [{"id": 1}], "n": 1, "text": "a"}
        copy = self.alice.state.copy("doc", initial=value | {"text": ""})
        copy.append_text("/text", "a")
        for path, text, message in [
            ("/text", "\ud800", "surrogates"), ("/text", "x" * (8 << 20), "the limit"), ("/n", "x", "not a string"),
            ("/list/id=2/text", "x", "no item at '/list/id=2'"), ("/list/1", "x", "no item"),
            ("/a/b", "x", "no object or list at '/a'"), ("text", "x", "not a path"),
        ]:
            self.assertRaisesRegex(ValueError, message, copy.append_text, path, text)
        self.assertRaisesRegex(TypeError, "two strings", copy.append_text, "/text", None)
        self.assertRaisesRegex(TypeError, "a document", self.alice.state.copy("n", "counter").append_text, "", "x")
        self.assertEqual(copy.append_text("/other", "").status, "accepted")
        copy.flush()
        self.assertEqual(copy.value, value)
