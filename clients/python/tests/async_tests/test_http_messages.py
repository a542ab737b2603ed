"""The async client's HTTP parser, compared with the standard library's, and its use of connections."""

import asyncio
import contextlib
import http.client
import io
import itertools
import random
import sys
import types
import unittest

from impostor import answer
from moaiflow._async.transport import _AsyncTransport
from moaiflow._http.endpoint import _Endpoint
from moaiflow._http.http_messages import _encode_request, _ResponseParser
from moaiflow._http.retry import _TRANSPORT_ERRORS
from moaiflow._http.waits import _Waits
from support import soon, until

OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
FRAMED = [
    OK,
    b"HTTP/1.1 100 Continue\r\n\r\n" + OK,
    b"HTTP/1.1 204\nY: 1\nx: \xe9\n\n",
    b"HTTP/1.1 304 Same\r\nContent-Length: 9\r\n\r\n",
    b"HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n",
    b"HTTP/1.1 503 No\r\nconnection: Close\r\ncontent-length:1 \r\n\r\n\n",
    (
        b"HTTP/1.1 200 OK\r\nContent-Length: 1\r\nTransfer-Encoding: Chunked\r\n\r\n"
        b"A;a=b\r\n01234\r\n789\r\n1\r\nz\r\n0\r\nTrailer: 1\r\n\r\n"
    ),
]


def parse(data, step):
    parser = _ResponseParser()
    try:
        for start in range(0, len(data), step):
            parser.feed(data[start : start + step])
        parser.feed_end()
    except _TRANSPORT_ERRORS:
        return None
    return parser.head.status, parser.head.header("X"), parser.body, parser.allows_reuse


class MessageTests(unittest.TestCase):
    def test_the_parser_agrees_with_the_standard_library(self):
        for data in [*FRAMED, b"HTTP/1.1 200 OK\r\n\r\nuntil the end"]:
            peer = http.client.HTTPResponse(types.SimpleNamespace(makefile=lambda _, data=data: io.BytesIO(data)))
            peer.begin()
            expected = (peer.status, peer.getheader("X"), peer.read(), not peer.will_close)
            for step in range(1, len(data) + 1):
                self.assertEqual(parse(data, step), expected, data)

    def test_truncated_ambiguous_and_endless_responses_are_errors(self):
        cases = [data[:end] for data in FRAMED for end in range(len(data))]
        headers = (b"Content-Length: 1\r\n", b"X: 1\r\n" * 200, b"X: " + b"1" * 70_000 + b"\r\n")
        cases += [OK.replace(b"Content", header + b"Content") for header in headers]
        for data in [*cases, b"HTTP/1.1 103 Hints\r\n\r\n" * 100 + OK, b"SSH-2.0\r\n"]:
            self.assertIsNone(parse(data, 1000), data[:200])

    def test_endless_chunk_extensions_and_trailers_are_errors(self):
        for start, filler in ((b"1;", b"a" * 1000), (b"0\r\n", b"X: 1\r\n" * 200)):
            parser = _ResponseParser()
            parser.feed(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" + start)
            with self.assertRaises(http.client.LineTooLong):
                for _ in range(100):
                    parser.feed(filler)

    def test_a_second_response_does_not_change_the_first(self):
        stray = b"HTTP/1.1 500 No\r\nX: 1\r\nContent-Length: 2\r\n\r\nno"
        for step in range(1, len(OK + stray) + 1):
            self.assertEqual(parse(OK + stray, step), (200, None, b"ok", False))

    def test_an_interrupt_in_any_function_of_the_parser_reaches_the_caller(self):
        def interrupt(_frame, event, _argument):
            if event == "call" and next(countdown) == 0:
                raise KeyboardInterrupt

        for position in itertools.count():
            parser, countdown = _ResponseParser(), itertools.count(position, -1)
            with contextlib.suppress(KeyboardInterrupt):
                sys.setprofile(interrupt)
                parser.feed(FRAMED[1])
                sys.setprofile(None)
                break
        self.assertTrue(parser.allows_reuse)

    def test_damaged_responses_parse_the_same_in_any_pieces(self):
        generator = random.Random(1)
        for _ in range(5000):
            data = bytearray(generator.choice(FRAMED))
            start = generator.randrange(len(data))
            data[start : start + generator.randrange(3)] = generator.choices(
                b"\r\n :;,-09f\xb2\0", k=generator.randrange(3)
            )
            self.assertEqual(parse(data, generator.randint(1, 9)), parse(data, 1000), data)

    def test_a_request_names_its_host_and_gains_no_line(self):
        hosts = {"http://[::1]:81": b"[::1]:81", "https://b\u00fccher.test": b"xn--bcher-kva.test"}
        for url, host in hosts.items():
            self.assertIn(b"\r\nHost: %s\r\n" % host, _encode_request(_Endpoint(url), "GET", "/", {}, None))
        for path, value in (("/a b", ""), ("/\n", ""), ("/", "1\r\nY: 2")):
            with self.assertRaises(ValueError):
                _encode_request(_Endpoint("http://a.test"), "GET", path, {"X": value}, None)


class ConnectionTests(unittest.IsolatedAsyncioTestCase):
    async def serve(self, *responses):
        """A connection gets the responses in turn, and then the last one again."""
        async def respond(reader, writer):
            self.accepted += 1
            with contextlib.closing(writer), contextlib.suppress(EOFError, OSError, asyncio.CancelledError):
                for response in itertools.chain(responses, itertools.repeat(responses[-1])):
                    await reader.readuntil(b"\r\n\r\n")
                    writer.write(response)

        self.accepted = 0
        server = await asyncio.start_server(respond, "127.0.0.1", 0)
        self.addCleanup(server.close)
        transport = _AsyncTransport(can_fail_over=False)
        self.addAsyncCleanup(transport.close)
        return transport, _Endpoint(f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}")

    async def test_a_connection_is_reused_unless_it_has_stray_bytes(self):
        for stray, connections in ((b"", 1), (OK.replace(b"ok", b"no"), 3)):
            transport, endpoint = await self.serve(OK + stray)
            for _ in range(3):
                _, body = await transport.request(
                    endpoint, "GET", "/", None, {}, timeout=30, connect_timeout=30, waits=None, reuse=True
                )
                self.assertEqual(body, b"ok")
            self.assertEqual(self.accepted, connections)

    async def test_a_reused_connection_takes_the_timeout_of_its_request(self):
        transport, endpoint = await self.serve(OK, b"")
        options = {"connect_timeout": 30, "waits": None, "reuse": True}
        await transport.request(endpoint, "GET", "/", None, {}, timeout=6000, **options)
        with self.assertRaisesRegex(TimeoutError, "timed out"):
            await soon(transport.request(endpoint, "GET", "/", None, {}, timeout=0.05, **options))
        self.assertEqual(self.accepted, 1)

    async def test_concurrent_responses_do_not_mix_in_the_shared_buffer(self):
        bodies = [bytes([number]) * 300_000 for number in range(8)]
        endpoints = [(await self.serve(answer(200, body)))[1] for body in bodies]
        transport, _ = await self.serve(OK)
        responses = await asyncio.gather(*(
            transport.request(endpoint, "GET", "/", None, {}, timeout=30, connect_timeout=30, waits=None, reuse=True)
            for endpoint in endpoints))
        self.assertEqual([body for _, body in responses], bodies)

    async def test_a_slow_reader_buffers_little_and_loses_nothing(self):
        size = 8 << 20
        transport, endpoint = await self.serve(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % size + bytes(size))
        download = await transport.open(endpoint, "GET", "/", {}, timeout=30, connect_timeout=30, waits=_Waits())
        await until(lambda: not download._exchange._socket.is_reading())
        while chunk := await download.read(30):
            self.assertLess(len(chunk), 2 << 20)
            size -= len(chunk)
        self.assertEqual(size, 0)
