"""`Transaction.read_many` against a real hub."""

import json

from impostor import answer
from moaiflow import InvalidDocument, Transaction
from relay import Relay
from test_transactions import Order, TransactionTests


def keys_in(relay: Relay) -> list[list[str]]:
    """The keys of each request for several parts."""
    return [[part["state_key"] for part in body["parts"]] for body in relay.bodies("read") if "parts" in body]


def only_first_part(_path: str, body: dict, forward) -> bytes:
    """Shortens a response, as the hub does for large values."""
    response = forward()
    content = json.loads(response.partition(b"\r\n\r\n")[2])
    return answer(200, {"parts": content["parts"][:1]}) if "parts" in content else response


class ValueTests(TransactionTests):
    def test_values_come_in_order_and_later_calls_need_no_request(self) -> None:
        def move(tx: Transaction) -> list[object]:
            values = tx.read_many(["b/1", "absent", "a", "b/1"])
            values[0]["n"] = "has no effect"
            tx.edit("a")["n"] += tx.read("b/1", path="/n")
            tx.set("absent", 0)
            tx.remove("b/1")
            return values[1:]

        self.store(**{"a": {"n": 1}, "b/1": {"n": 2}})
        relay = Relay(self, self.hub.port)
        self.assertEqual(self.behind(relay).state.transact(move), [None, {"n": 1}, {"n": 2}])
        self.assertEqual([name for name, _ in relay.requests], ["read", "batch"])
        self.assertEqual(keys_in(relay), [["b/1", "absent", "a"]])
        self.assertEqual(self.stored(), {"a": {"n": 3}, "absent": 0})

    def test_it_requests_only_parts_that_are_not_open_and_shows_own_changes(self) -> None:
        def look(tx: Transaction) -> object:
            tx.edit("a")["n"] = 5
            tx.increment("b", path="/n")
            return [tx.read_many(keys, path="/n") for keys in (iter("abc"), ("c", "a"), [])]

        self.store(a={"n": 1}, b={"n": 2}, c={"n": 3})
        relay = Relay(self, self.hub.port)
        self.assertEqual(self.behind(relay).state.prepare(look).result, [[5, 3, 3], [3, 5], []])
        self.assertEqual(keys_in(relay), [["b", "c"]])

    def test_types_paths_and_defaults_work_as_in_read(self) -> None:
        self.store(a={"rows": [{"id": "o1"}]}, b={"rows": []}, c={"rows": [None]})
        read = self.alice.state.transact
        self.assertEqual(
            read(lambda tx: tx.read_many(["a", "b", "d"], Order, path="/rows/id=o1")), [Order(id="o1"), None, None])
        self.assertEqual(
            read(lambda tx: tx.read_many(list("abcd"), path="/rows/0", default=7)), [{"id": "o1"}, 7, None, 7])
        with self.assertRaises(InvalidDocument) as raised:
            read(lambda tx: tx.read_many(["a", "c"], Order, path="/rows/0"))
        self.assertEqual(raised.exception.key, "c/rows/0")

    def test_mistakes_send_no_request(self) -> None:
        relay = Relay(self, self.hub.port)
        state = self.behind(relay).state
        for keys in ("ab", b"ab", ["a", 1], [["a"]], None):
            with self.subTest(keys), self.assertRaises(TypeError):
                state.transact(lambda tx, keys=keys: tx.read_many(keys))
        self.assertRaisesRegex(ValueError, "not a path", state.transact, lambda tx: tx.read_many(["a"], path="n"))
        self.assertRaisesRegex(RuntimeError, "has ended", state.transact(lambda tx: tx).read_many, [])
        self.assertEqual(relay.requests, [])

    def test_more_than_100_keys_take_several_requests(self) -> None:
        keys = [f"k{number}" for number in range(250)]
        self.alice.state.batch([{"state_key": key, "value": key} for key in keys])
        relay = Relay(self, self.hub.port)
        self.assertEqual(self.behind(relay).state.transact(lambda tx: tx.read_many(keys)), keys)
        self.assertEqual(keys_in(relay), [keys[:100], keys[100:200], keys[200:]])

    def test_large_values_arrive_whole(self) -> None:
        values = {key: key * 3_000_000 for key in "abcdef"}
        self.store(**values)
        self.assertTrue(self.alice.state.transact(lambda tx: tx.read_many(values)) == list(values.values()))

    def test_the_rest_of_a_shortened_response_is_requested_with_the_checks(self) -> None:
        self.store(a=1, b=2, c=3)
        relay = Relay(self, self.hub.port, only_first_part)
        self.assertEqual(self.behind(relay).state.transact(lambda tx: tx.read_many(list("abc"))), [1, 2, 3])
        self.assertEqual(keys_in(relay), [["a", "b", "c"], ["b", "c"], ["c"]])
        self.assertEqual([len(body.get("checks", ())) for body in relay.bodies("read")], [0, 1, 2])

    def test_a_response_without_parts_is_an_error(self) -> None:
        state = self.behind(Relay(self, self.hub.port, lambda *_: answer(200, {"parts": []}))).state
        self.assertRaisesRegex(ValueError, "0 parts", state.transact, lambda tx: tx.read_many(["a"]))


class SnapshotTests(TransactionTests):
    def test_a_write_after_a_shortened_response_repeats_the_run(self) -> None:
        def intercept(path: str, body: dict, forward) -> bytes:
            if len(relay.requests) == 2:
                self.store(a=1, b=1)
            return only_first_part(path, body, forward)

        self.store(a=0, b=0)
        relay = Relay(self, self.hub.port, intercept)
        self.assertEqual(self.behind(relay).state.transact(lambda tx: tx.read_many(["a", "b"])), [1, 1])

    def test_a_linearizable_client_asks_for_a_linearizable_read(self) -> None:
        relay = Relay(self, self.hub.port)
        self.behind(relay, consistency="linearizable").state.transact(lambda tx: tx.read_many(["a", "b"]))
        self.assertEqual([each["Moai-Consistency"] for each in relay._server.headers], ["linearizable"])
