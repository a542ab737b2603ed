"""Only a hub's own answer counts as one, and what is configured is used whole."""

import datetime
import email.utils
import gzip
import math
import os
import socket
import tempfile
import threading
import time
import unittest
import zlib
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from impostor import answer, impostor, in_turn
from moaiflow import Batch, Hub, HubError, Lease, NotTheHub, Unreachable, __version__
from moaiflow._core.models import _clocks
from moaiflow._http.responses import _parse_retry_after
from real_hub import eventually

PAGE = "<html><head><title>502 Bad\nGateway</title></head><body><center><h1>502 Bad Gateway</h1></center></body></html>"
LOGIN = "<!doctype html><title>Sign in &ndash; Example</title><form>"
READING = {
    "state_key": "n", "value": 7, "crdt_type": "counter", "strategy": "crdt", "version": 1, "revision": 1,
    "cursor": "ab-1", "timestamp": "2026-01-01T00:00:00.000Z", "agent_id": "ann",
}
WRITTEN = READING | {"overwrote": []}
VERSION = {"state_key": "n", "value": 7, "version": 1, "timestamp": "2026-01-01T00:00:00Z", "agent_id": "ann"}

#: Calls of each kind: with a key, without one, whose result is used, and whose is not.
CALLS: dict[str, Callable[[Hub], object]] = {
    "state.set": lambda hub: hub.swarm().join("ann").state.set("n", 7),
    "state.value": lambda hub: hub.swarm().state.value("n"),
    "state.delete": lambda hub: hub.swarm().join("ann").state.delete("n"),
    "memory.store": lambda hub: hub.swarm().join("ann").memory.store("a", "b", 1),
    "memory.clear": lambda hub: hub.swarm().join("ann").memory.clear("a"),
    "unregister": lambda hub: hub.swarm().join("ann").unregister(),
    "claim": lambda hub: hub.swarm().join("ann").claim(),
    "delete_swarm": lambda hub: hub.delete_swarm("lab"),
    "revoke_token": lambda hub: hub.revoke_token("00"),
    "create_token": lambda hub: hub.create_token("agent"),
    "resolve": lambda hub: hub.resolve("lww", [VERSION]),
    "follow": lambda hub: next(hub.swarm().state.follow()),
    "session": lambda hub: next(hub.swarm().join("ann").session()),
}


def away(status: int = 502, **headers: str) -> bytes:
    return answer(status, PAGE, "text/html", Server="nginx/1.22.1", **headers)


def chunked(body: bytes, *, is_whole: bool = True, **headers: str) -> bytes:
    head = answer(200, **({"Content_Length": "", "Transfer_Encoding": "chunked"} | headers))
    parts = b"".join(b"%x\r\n%s\r\n" % (len(part), part) for part in (body[:9], body[9:]))
    return head + parts + (b"0\r\n\r\n" if is_whole else b"")


def event(name: str, data: str, id: str = "") -> bytes:
    return f"event: {name}\n{f'id: {id}' if id else ':'}\ndata: {data}\n\n".encode()


def hub(test: unittest.TestCase, url: str, **options: Any) -> Hub:
    """A client of a server, closed after the test."""
    client = Hub(url, **options)
    test.addCleanup(client.close)
    return client


CHANGE = '{"changes": [], "cursor": "ab-%s", "agent_id": "ann"}'
STREAM = {"type": "text/event-stream", "Content_Length": ""}
COPY = {"type": "application/vnd.sqlite3"}
# A database of two pages, by what its header says.
DATABASE = (b"SQLite format 3\0\x10\0".ljust(28, b"\1") + b"\0\0\0\x02").ljust(8192, b"\1")


class SignsOfLifeTests(unittest.TestCase):
    @pytest.mark.real_time
    def test_an_answer_that_does_not_come_keeps_no_sign_of_life_back(self) -> None:
        """§7.2 and the first one comes at once: it says how often they are wanted"""
        ended = threading.Event()
        self.addCleanup(ended.set)
        beats: list[float] = []

        def script(method: str, path: str) -> bytes:
            if method == "POST":
                beats.append(time.monotonic())
                if len(beats) == 2:
                    ended.wait(60)
            return answer(200, {"incarnation": 1, "heartbeat_interval_ms": 300})

        with impostor(script) as server, hub(self, server.url).swarm().join("ann").alive(heartbeat_interval_ms=300):
            eventually(lambda: len(beats) > 5, 15)
            ended.set()


class OthersAnswerTests(unittest.TestCase):
    def test_what_no_hub_says_is_no_success(self) -> None:
        """a redirect, a log-in page, an empty page and another program's JSON are errors that name who answered"""
        others = {
            "redirected to https://hub.example.org": answer(308, Location="https://hub.example.org/", Server="Caddy"),
            r"Sign in &ndash; Example.* from SSO": answer(200, LOGIN, "text/html", Server="SSO"),
            "without content": answer(200, type=""),
            "JSON that has status|\"status\": \"ok\"": answer(200, {"status": "ok"}),
            "text/plain \"404 page not found\"": answer(404, "404 page not found\n", "text/plain"),
            "Wi-Fi": answer(511, gzip.compress(b"<title>Wi-Fi</title>"), "text/html", Content_Encoding="gzip"),
            "text/html compressed with br": answer(200, b"\x1b\x02", "text/html", Content_Encoding="br"),
            "401 Authorization Required": answer(401, "<title>401 Authorization Required</title>", "text/html"),
            "application/json \"\\[\\]\"": answer(200, "[]"),
        }
        for said, reply in others.items():
            for name, call in CALLS.items():
                with self.subTest(name, reply=said), impostor(in_turn(reply)) as server:
                    with self.assertRaisesRegex(NotTheHub, said) as refused:
                        call(hub(self, server.url, patience=0.1))
                    self.assertEqual(len(server.asked), 1)
                    self.assertIn(server.url, str(refused.exception))
                    self.assertEqual(refused.exception.code, "not_the_hub")

    def test_hints_before_an_answer_are_passed_over(self) -> None:
        hints = b"HTTP/1.1 103 Early Hints\r\nLink: </style.css>; rel=preload\r\n\r\n"
        with impostor(in_turn(hints * 2 + answer(200, WRITTEN))) as server:
            self.assertEqual(hub(self, server.url).swarm().join("ann").state.set("n", 7).revision, 1)
            self.assertEqual(len(server.asked), 1)

    def test_a_redirect_says_what_to_configure(self) -> None:
        for target, advice in (("https://moai.example.org{}", "Hub('https://moai.example.org')"), ("/login", "/login")):
            redirect = lambda _method, path, target=target: answer(301, Location=target.format(path))  # noqa: E731
            with impostor(redirect) as server, self.assertRaises(HubError) as refused:
                hub(self, server.url).revoke_token("ab")
            self.assertIn(advice, str(refused.exception))

    def test_a_proxy_whose_hub_is_away_is_waited_for(self) -> None:
        """as an absent hub is, whatever the page, its status and its Retry-After"""
        later = email.utils.formatdate(time.time() + 1, usegmt=True)
        pauses = [{}, *({"Retry_After": text} for text in (later, "0", "-5", "nan", "soon", "1e-3", "²"))]
        for status in (408, 425, 429, 500, 502, 503, 504, 520, 522, 530):
            for headers in pauses if status == 503 else pauses[:1]:
                with self.subTest(status=status, **headers):
                    replies = in_turn(away(status, **headers), answer(status, type=""), answer(200, WRITTEN))
                    with impostor(replies) as server:
                        ann = hub(self, server.url, patience=20).swarm().join("ann")
                        self.assertEqual(ann.state.set("n", 7).revision, 1)
                        self.assertEqual(len(server.asked), 3)
                        keys = {headers.get("Idempotency-Key") for headers in server.headers}
                        self.assertEqual(len(keys), 1)

    def test_who_speaks_no_http_is_named(self) -> None:
        said = self.assertRaisesRegex(Unreachable, r'the response is not HTTP: ".*SSH-2.0-OpenSSH_9.2[^\x1b]*31m')
        with impostor(in_turn(b"SSH-2.0-OpenSSH_9.2\x1b[31m\r\n")) as server, said:
            hub(self, server.url, patience=0.1).swarms()

    def test_absurd_pauses_are_cut(self) -> None:
        now = "Fri, 18 Dec 2026 04:00:00 GMT"
        for text, seconds in {
            "3": 3, "1e9": 10, "inf": 10, "-1": 0, "nan": None, "": None, "tomorrow": None, "9" * 400: 10,
            "Fri, 18 Dec 2026 04:00:07 GMT": 7, "Friday, 18-Dec-26 04:00:07 GMT": 7, "Fri Dec 18 04:00:07 2026": 7,
            "Fri, 18 Dec 2037 04:00:00 GMT": 10, "Fri, 18 Dec 2020 04:00:00 GMT": 0,
            "Fri, 99 Dec 2026 04:00:00 GMT": None,
        }.items():
            with self.subTest(text):
                self.assertEqual(_parse_retry_after(text, now), seconds)

    @pytest.mark.real_time
    def test_a_proxy_whose_hub_stays_away_is_told(self) -> None:
        with impostor(in_turn(away(Retry_After="3600"))) as server:
            begun = time.monotonic()
            said = f"GET {server.url}/.*502 Bad Gateway.*nginx/1.22.1.*tried for 1 s"
            with self.assertRaisesRegex(Unreachable, said):
                hub(self, server.url, patience=1).swarms()
            self.assertLess(time.monotonic() - begun, 5)
            self.assertGreater(len(server.asked), 1)

    def test_what_may_have_been_done_is_not_repeated_without_a_key(self) -> None:
        """one token is made, not two; what was surely not done is tried again"""
        made = answer(201, {"token": "moai_a_b"})
        with impostor(in_turn(away(502), made)) as server:
            with self.assertRaisesRegex(Unreachable, "may have been applied, so check before you repeat it"):
                hub(self, server.url, patience=5).create_token("agent")
            self.assertEqual(len(server.asked), 1)
        busy = answer(503, {"code": "busy", "detail": "later"})
        with impostor(in_turn(away(503), busy, made)) as server:
            self.assertEqual(hub(self, server.url, patience=5).create_token("agent")["token"], "moai_a_b")

    def test_an_attempt_that_may_have_done_it_is_not_forgotten(self) -> None:
        """whatever a later one met; who completes a task then does not fail it, too"""
        refusals = [answer(503, {"code": code, "detail": "no"}) for code in ("engine_failed", "disk_full", "busy")]
        for refusal in refusals:
            with impostor(in_turn(None, refusal)) as server:
                ann = hub(self, server.url, patience=0.1).swarm().join("ann")
                with self.assertRaisesRegex(Unreachable, "503 no; .*may have been applied"):
                    ann.state.increment("n")
            with impostor(in_turn(None, refusal)) as server, self.assertRaises(HubError):
                hub(self, server.url, patience=0.1).swarm().state.value("n")
        with impostor(in_turn(None, refusals[0])) as server:
            ann = hub(self, server.url, patience=0.1).swarm().join("ann")
            lease = Lease("1", None, "low", 1, "1.1", "", 60_000, _requested_at=_clocks())
            with self.assertRaises(Unreachable), ann.working(lease):
                pass
            self.assertEqual({asked.rpartition("/")[2] for asked in server.asked}, {"complete"})

    def test_what_was_done_at_the_first_attempt_is_done(self) -> None:
        """the repeat of a revocation finds no token, and that of a deletion no swarm, or no entry that was volatile"""
        codes = ("unknown_token", "unknown_swarm", "unknown_key")
        gone = [answer(404, {"code": code, "detail": "there is none"}) for code in codes]
        with impostor(in_turn(None, gone[0])) as server:
            self.assertTrue(hub(self, server.url).revoke_token("ab"))
            self.assertFalse(hub(self, server.url).revoke_token("ab"))
        with impostor(in_turn(None, gone[1])) as server:
            hub(self, server.url).delete_swarm("lab")
            with self.assertRaises(HubError):
                hub(self, server.url).delete_swarm("lab")
        with impostor(in_turn(None, gone[2])) as server:
            memory = hub(self, server.url).swarm().join("ann").memory
            self.assertTrue(memory.delete("notes", "a"))
            self.assertFalse(memory.delete("notes", "a"))

    def test_answers_that_are_cut_off_are_asked_for_again(self) -> None:
        body = b'{"state_key": "n", "value"'
        cuts = {
            "by its length": answer(200, body, Content_Length="999", Connection="close"),
            "between chunks": chunked(body, is_whole=False, Connection="close"),
            "unseen": answer(200, body, Content_Length=""),
            "before it began": answer(200, b"", Content_Length=""),
            "packed": answer(200, gzip.compress(body * 99)[:50], Content_Encoding="gzip"),
            "in its head": b"HTTP/1.1 200 OK\r\nContent-Ty",
        }
        for name, cut in cuts.items():
            with self.subTest(name), impostor(in_turn(cut, answer(200, READING))) as server:
                self.assertEqual(hub(self, server.url).swarm().state.value("n"), 7)

    def test_packed_answers(self) -> None:
        """some proxies pack what nobody asked them to"""
        text = answer(200, READING).partition(b"\r\n\r\n")[2]
        for encoding, packed in (("gzip", gzip.compress(text)), ("deflate", zlib.compress(text)), ("Identity", text)):
            with self.subTest(encoding), impostor(in_turn(answer(200, packed, Content_Encoding=encoding))) as server:
                self.assertEqual(hub(self, server.url).swarm().state.value("n"), 7)
        events = gzip.compress(event("change", CHANGE % 1, "ab-1"))
        with impostor(in_turn(answer(200, events, Content_Encoding="gzip", **STREAM))) as server:
            self.assertEqual(next(hub(self, server.url).swarm().state.follow()).cursor, "ab-1")

    def test_who_refuses_a_large_body_is_heard(self) -> None:
        """proxies take 1 MB by default, and close before all of it has come"""
        refusal = answer(413, "<title>413 Request Entity Too Large</title>", "text/html", Connection="close")
        with impostor(in_turn(refusal)) as server, self.assertRaisesRegex(NotTheHub, "413 Request Entity Too Large"):
            hub(self, server.url, patience=1).swarm().join("ann").state.set("n", "x" * 3_000_000)


class StreamTests(unittest.TestCase):
    def test_a_stream_goes_on_through_everything_that_passes(self) -> None:
        """proxies' pages, a log-in page for a while, cuts in the middle of an event, text that is no event"""
        first = event("change", CHANGE % 1, "ab-1")
        whole = [event("change", CHANGE % number, f"ab-{number}") for number in range(5)]
        between = [
            away(502), away(504), answer(200, LOGIN, "text/html"), answer(404, "404 page not found", "text/plain"),
            None, answer(200, whole[2][:-9], **STREAM), answer(200, b"event: change\ndata: {oops\n\n", **STREAM),
            answer(200, event("end", '{"reason": "shutdown"}'), **STREAM),
            answer(503, {"code": "shutting_down", "detail": "it ends"}),
            answer(500, {"code": "internal", "detail": "?"}),
        ]
        replies = [
            away(502), b"HTTP/1.1 200 OK\r\n", answer(200, first, **STREAM), *between,
            answer(200, whole[2] + whole[3], **STREAM),
        ]
        with impostor(in_turn(*replies)) as server, self.assertLogs("moaiflow", "WARNING"):
            news = hub(self, server.url, patience=10).swarm().state.follow()
            self.assertEqual([next(news).cursor for _ in range(3)], ["ab-1", "ab-2", "ab-3"])
            news.close()
            self.assertEqual(len(server.asked), len(replies))
            self.assertEqual(server.headers[-1]["Last-Event-ID"], "ab-1")

    def test_a_hub_that_was_there_is_waited_for_without_end(self) -> None:
        """however short the client's patience with a request is"""
        replies = [answer(200, event("change", CHANGE % 1, "ab-1"), **STREAM), *[away(502)] * 6]
        with impostor(in_turn(*replies, answer(200, event("change", CHANGE % 2, "ab-2"), **STREAM))) as server:
            news = hub(self, server.url, patience=0.1).swarm().state.follow()
            with self.assertLogs("moaiflow", "WARNING") as logged:
                self.assertEqual([next(news).cursor for _ in range(2)], ["ab-1", "ab-2"])
            self.assertEqual(len(logged.records), 1)

    def test_a_stream_that_never_opens_is_given_up(self) -> None:
        with impostor(in_turn(away(502))) as server, self.assertRaisesRegex(Unreachable, "502 Bad Gateway"):
            next(hub(self, server.url, patience=0.2).swarm().state.follow())

    @pytest.mark.real_time
    def test_a_stream_begins_as_soon_as_any_answer_must(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as silent:
            begun = time.monotonic()
            client = hub(self, f"http://127.0.0.1:{silent.getsockname()[1]}", timeout=0.2, patience=0.2)
            with self.assertRaisesRegex(Unreachable, "timed out"):
                next(client.swarm().state.follow())
            self.assertLess(time.monotonic() - begun, 20)

    def test_a_log_in_page_that_stays_ends_a_stream(self) -> None:
        opened = answer(200, event("change", CHANGE % 1, "ab-1"), **STREAM)
        with impostor(in_turn(opened, answer(200, LOGIN, "text/html"))) as server:
            news = hub(self, server.url, patience=0.3).swarm().state.follow()
            next(news)
            with self.assertRaisesRegex(NotTheHub, "Sign in"), self.assertLogs("moaiflow"):
                next(news)


    def test_only_a_session_ends_quietly_with_its_token(self) -> None:
        """whoever follows the state would take the end for that of the swarm"""
        ended = answer(200, event("end", '{"reason": "revoked"}'), **STREAM)
        denied = answer(401, {"code": "unauthorized", "detail": "there is no such token"})
        with impostor(in_turn(ended, denied)) as server, self.assertRaisesRegex(HubError, "no such token"):
            list(hub(self, server.url).swarm().state.follow())
        replaced = answer(200, event("end", '{"reason": "revoked", "replaced": true}'), **STREAM)
        for end, cause in ((ended, "revoked or has expired, or another"), (replaced, "has ended: another")):
            with impostor(in_turn(end, denied)) as server, self.assertLogs("moaiflow") as logged:
                self.assertEqual(list(hub(self, server.url).swarm().join("ann").session()), [])
            self.assertIn(cause, logged.output[0])

    def test_a_hub_that_has_not_come_so_far_is_waited_for(self) -> None:
        """§5.3 one of several, that has not applied yet what the stream told last"""
        opened = answer(200, event("change", CHANGE % 9, "ab-9"), **STREAM)
        detail = "revision 9 is in the future; the latest revision is 8"
        behind = answer(400, {"code": "future_revision", "detail": detail})
        then = answer(200, event("change", CHANGE % 10, "ab-10"), **STREAM)
        calls: dict[str, Callable[[Hub], Iterator[object]]] = {
            "follow": lambda client: client.swarm().state.follow(),
            "session": lambda client: client.swarm().join("ann").session(),
        }
        for name, call in calls.items():
            with self.subTest(name), self.assertLogs("moaiflow"):
                with impostor(in_turn(opened, behind, behind, then)) as server:
                    news = call(hub(self, server.url, patience=10))
                    next(news), next(news)
                    self.assertEqual([asked.get("Last-Event-ID") for asked in server.headers], [None, *["ab-9"] * 3])
                    news.close()
                with impostor(in_turn(opened, behind)) as server, self.assertRaisesRegex(HubError, "future_revision"):
                    list(call(hub(self, server.url, patience=0.3)))
        with impostor(in_turn(behind)) as server, self.assertRaisesRegex(HubError, "future_revision"):
            next(hub(self, server.url, patience=10).swarm().state.follow("ab-9"))

    def test_pages_go_on_at_a_hub_that_has_not_come_so_far(self) -> None:
        """§5.3 it knows no pass that began later"""
        page = {"changes": [], "snapshot": False}
        replies = [
            answer(200, event("change", '{"changes": []}'), **STREAM),
            answer(200, page | {"more": True, "next": "ab-0-5-9-d"}),
            answer(422, {"code": "invalid", "detail": "is no page of this swarm", "field": "/since"}),
            answer(200, {"status": "ok", "version": __version__}),
            answer(200, page | {"more": False, "cursor": "ab-9"}),
        ]
        with impostor(in_turn(*replies)) as server:
            news = hub(self, server.url, patience=10).swarm().state.follow()
            self.assertEqual([next(news).cursor for _ in range(2)], [None, "ab-9"])
            news.close()
            self.assertEqual(["ab-0-5-9-d" in asked for asked in server.asked], [False, False, True, False, True])


class SeveralHubsTests(unittest.TestCase):
    def test_each_is_asked_once(self) -> None:
        """however short the client's patience is"""
        with impostor(in_turn(away(502))) as first, impostor(in_turn(None)) as second:
            with impostor(in_turn(answer(200, READING))) as third:
                client = hub(self, f"{first.url}, {second.url}, {third.url}", patience=0)
                self.assertEqual(client.swarm().state.value("n"), 7)
            with self.assertRaises(Unreachable):
                hub(self, f"{first.url}, {second.url}", patience=0).swarms()
            self.assertEqual((len(first.asked), len(second.asked)), (2, 2))

    @pytest.mark.real_time
    def test_one_that_asks_for_patience_holds_up_no_other(self) -> None:
        """which restarts meanwhile"""
        later = answer(503, {"code": "engine_failed", "detail": "no server answers"}, Retry_After="10")
        with impostor(in_turn(*[away(502)] * 3, answer(200, READING))) as first, impostor(in_turn(later)) as second:
            begun = time.monotonic()
            client = hub(self, f"{first.url}, {second.url}", patience=20)
            self.assertEqual(client.swarm().state.value("n"), 7)
            self.assertLess(time.monotonic() - begun, 9)
            self.assertEqual((len(first.asked), len(second.asked)), (4, 1))


class BackupTests(unittest.TestCase):
    def test_the_next_hub_is_asked_for_a_copy(self) -> None:
        """if the first is away, or a proxy says so"""
        with tempfile.TemporaryDirectory() as folder, socket.socket() as nobody:
            nobody.bind(("127.0.0.1", 0))
            with impostor(in_turn(away(502))) as proxy, impostor(in_turn(answer(200, DATABASE, **COPY))) as server:
                for number, first in enumerate((f"http://127.0.0.1:{nobody.getsockname()[1]}", proxy.url)):
                    client = hub(self, f"{first}, {server.url}", patience=5)
                    self.assertEqual(client.backup(f"{folder}/{number}"), 8192)
                self.assertEqual((len(proxy.asked), len(server.asked)), (1, 2))

    def test_only_a_whole_copy_is_kept(self) -> None:
        """§11 what is cut off is fetched anew; nothing is left of what is none"""
        cuts = [
            away(502), answer(200, DATABASE[:5000], Content_Length="8192", Connection="close", **COPY),
            answer(200, DATABASE[:4096], Content_Length="", **COPY),
        ]
        with tempfile.TemporaryDirectory() as folder:
            path = folder + "/copy.sqlite"
            with impostor(in_turn(*cuts, answer(200, DATABASE, **COPY))) as server:
                self.assertEqual(hub(self, server.url, patience=9).backup(path), 8192)
                self.assertEqual(len(server.asked), 4)
                with self.assertRaises(FileExistsError):
                    hub(self, server.url).backup(path)
                self.assertEqual(len(server.asked), 4)
            with open(path, "rb") as file:
                self.assertEqual(file.read(), DATABASE)
            for reply, error in ((answer(200, LOGIN, "text/html"), NotTheHub), (away(502), Unreachable)):
                with impostor(in_turn(reply)) as server, self.assertRaises(error):
                    hub(self, server.url, patience=0.1).backup(folder + "/none.sqlite")
            self.assertEqual(os.listdir(folder), ["copy.sqlite"])


class AddressTests(unittest.TestCase):
    def test_the_path_is_used(self) -> None:
        paths = {"": "", "/": "", "/moai": "/moai", "/a b/moai/": "/a%20b/moai", "/%7Eann": "/%7Eann"}
        for path, asked in paths.items():
            with self.subTest(path), impostor(in_turn(answer(200, READING))) as server:
                client = hub(self, f" {server.url}{path}\n")
                client.swarm().state.value("a/b")
                self.assertEqual(server.asked, [f"GET {asked}/v1/swarms/default/state/a%2Fb"])

    def test_what_cannot_be_used_is_refused(self) -> None:
        """and no password is shown"""
        for url, problem in {
            "http://localhost?token=secret": "query", "http://ann:secret@localhost:8420": "token=",
            "https://ann@localhost/moai": "token=",
            "http://localhost:8420?swarm=a": "query", "http://localhost/#a": "fragment", "localhost:8420": "must have",
            "ftp://localhost": "must have", "http://:8420": "must have", "http://localhost:0": "must have",
            "http://localhost:99999": "must have", "http://localhost:8x": "must have", "": "must have",
            "http://[::1": "must have", "ann:secret@localhost": "token=",
        }.items():
            with self.subTest(url), self.assertRaisesRegex(ValueError, problem) as refused:
                Hub(url)
            self.assertNotIn("secret", str(refused.exception))

    def test_a_token_from_a_file(self) -> None:
        """ends with a line break, or begins with a byte-order mark; what can be no token is refused and not shown"""
        with impostor(in_turn(answer(200, READING))) as server:
            hub(self, server.url, token="\ufeffmoai_a_b\r\n").swarm().state.value("n")
            self.assertEqual(server.headers[0]["Authorization"], "Bearer moai_a_b")
        with self.assertRaises(ValueError) as refused:
            Hub(token="moai_sécret")
        self.assertNotIn("cret", str(refused.exception))

    def test_any_text_is_an_id(self) -> None:
        """also what no header can hold; the same text is the same command"""
        with impostor(in_turn(answer(200, WRITTEN))) as server:
            state = hub(self, server.url).swarm().join("ann").state
            for id in ("job-1", "tâche", "仕事", "仕事", "a\nb"):
                state.set("n", 1, id=id)
            keys = [headers["Idempotency-Key"] for headers in server.headers]
            self.assertEqual(keys[0], "job-1")
            self.assertEqual(keys[2], keys[3])
            self.assertEqual(len(set(keys)), 4)


class ValueTests(unittest.TestCase):
    def test_what_no_json_can_have_is_found(self) -> None:
        """in a batch of many; the error says what to send instead"""
        wrong = {"NaN": math.nan, "datetime": datetime.datetime.now(), "bytes": b"x", "surrogates": "\ud83d"}
        with impostor(in_turn(None)) as server:
            state = hub(self, server.url, patience=0).swarm().join("ann").state
            for name, value in wrong.items():
                writes = [{"state_key": f"k{n}", "value": [1, value if n == 217 else 2]} for n in range(300)]
                with self.subTest(name), self.assertRaises((TypeError, ValueError)) as refused:
                    state.batch(writes)
                self.assertRegex(str(refused.exception), r'"k217","value":\[1,?\); send times and bytes as strings')
            self.assertEqual(server.asked, [])

    def test_what_is_of_another_type_is_named(self) -> None:
        with impostor(in_turn(None)) as server:
            swarm = hub(self, server.url, patience=0).swarm()
            ann = swarm.join("ann")
            calls: dict[str, Callable[[], object]] = {
                "must be a string, not None": lambda: swarm.hub.swarm(None),
                "must be a string, not 5": lambda: ann.state.set(5, 1),
                "an id must be a string, not 7": lambda: ann.state.set("n", 1, id=7),
                "2100-01-02 has no time zone": lambda: ann.add_task(1, deadline=datetime.date(2100, 1, 2)),
                "4102444800.5 has no time zone": lambda: ann.add_task(1, not_before=4102444800.5),
            }
            for said, call in calls.items():
                with self.subTest(said), self.assertRaisesRegex((TypeError, ValueError), said):
                    call()
            self.assertEqual(server.asked, [])

    def test_a_refusal_names_the_field_once(self) -> None:
        for detail in ("too long", "/writes/7/value: too long"):
            refused = HubError(422, {"code": "invalid", "detail": detail, "field": "/writes/7/value"})
            self.assertEqual(str(refused), "422 invalid: /writes/7/value: too long")


class WaitTests(unittest.TestCase):
    @pytest.mark.real_time
    def test_what_is_asked_to_wait_may_wait(self) -> None:
        """on top of the time that any answer may take"""
        lease = {"token": "1.1", "expires_at": "", "lease_ms": 1}
        task = {"id": "1", "payload": 1, "priority": "low", "attempt": 1, "lease": lease}
        found = READING | {"tasks": [task], "messages": [{"id": "1"}], "responders": []}
        found |= {"state": "completed", "decision": "approved"}

        def slow(_method: str, _path: str) -> bytes:
            time.sleep(1)
            return answer(200, found)

        with impostor(slow) as server:
            swarm = hub(self, server.url, timeout=0.3, patience=0).swarm()
            ann = swarm.join("ann")
            calls = {
                "claim": lambda: ann.claim(wait_ms=20_000),
                "receive": lambda: ann.receive(wait_ms=20_000),
                "task": lambda: swarm.task("1", wait_ms=20_000),
                "proposal": lambda: swarm.proposal("1", wait_ms=20_000),
                "read": lambda: swarm.state.read("n", at_least=1, wait_ms=20_000),
                "sync": lambda: swarm.state.sync("n", timeout_ms=20_000),
            }
            for name, call in calls.items():
                with self.subTest(name):
                    call()
            with self.assertRaisesRegex(Unreachable, "timeout="):
                swarm.state.value("n")

    def test_reading_waits_longer_than_one_request(self) -> None:
        """a hub takes a minute at most"""
        behind = answer(503, {"code": "not_reached", "detail": "not yet"}, Retry_After="1")
        for wait_ms in (300_000, math.inf):
            with impostor(in_turn(behind, behind, answer(200, READING))) as server:
                self.assertIsNotNone(hub(self, server.url).swarm().state.read("n", at_least=9, wait_ms=wait_ms))
                self.assertTrue(all("wait_ms=20000" in asked for asked in server.asked[:2]))
        with impostor(in_turn(behind)) as server, self.assertRaises(HubError) as refused:
            hub(self, server.url).swarm().state.read("n", at_least=9)
        self.assertEqual(refused.exception.code, "not_reached")


class ChangesTests(unittest.TestCase):
    def test_a_snapshot_that_begins_anew_replaces_the_one_before(self) -> None:
        """§5.3 what was deleted meanwhile may be forgotten"""
        def reply(key: str, began: int, **more: object) -> bytes:
            change = READING | {"state_key": key}
            page = {"changes": [change], "snapshot": True, "began": began, "more": True, "next": "token"}
            return answer(200, page | more)

        pages = [reply("gone", 5), reply("a", 9), reply("b", 9, more=False, cursor="ab-9")]
        # What fills more than one event is asked for page by page.
        stream = answer(200, event("snapshot", '{"changes": []}'), **STREAM)
        calls: dict[str, tuple[list[bytes], Callable[[Hub], Batch]]] = {
            "changes": (pages, lambda client: client.swarm().state.changes("ab-1")),
            "follow": ([stream, *pages], lambda client: next(client.swarm().state.follow("ab-1"))),
        }
        for name, (replies, call) in calls.items():
            with self.subTest(name), impostor(in_turn(*replies)) as server:
                batch = call(hub(self, server.url))
                self.assertEqual([change.key for change in batch.changes], ["a", "b"])
                self.assertEqual((batch.snapshot, batch.cursor), (True, "ab-9"))


class ResolveTests(unittest.TestCase):
    def test_the_key_may_be_left_out(self) -> None:
        with impostor(in_turn(answer(200, READING))) as server:
            self.assertEqual(hub(self, server.url).resolve("lww", [VERSION])["value"], 7)


if __name__ == "__main__":
    unittest.main()
