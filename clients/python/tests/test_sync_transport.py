"""The sync client's transport, against local servers: errors, streams, timeouts, TLS and failover."""

import contextlib
import http.client
import os
import shutil
import socket
import ssl
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from impostor import answer, impostor, in_turn
from moaiflow import Hub, NotTheHub, Unreachable, WaitEnded
from moaiflow._http.endpoint import _Endpoint
from moaiflow._http.waits import _Waits
from moaiflow._sync.transport import _Download, _Transport
from real_hub import together

SWARMS = answer(200, {"swarms": [{"swarm": "default"}], "next": None})
CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"

Handler = Callable[[socket.socket], object]


@contextlib.contextmanager
def serving(handle: Handler, tls: ssl.SSLContext | None = None) -> Iterator[str]:
    """Calls `handle` in a thread for each connection, and closes the connection afterwards. Yields the URL."""
    def run(sock: socket.socket) -> None:
        with contextlib.suppress(OSError), tls.wrap_socket(sock, server_side=True) if tls else sock as connection:
            handle(connection)

    def accept() -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=run, args=(listener.accept()[0],), daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=accept, daemon=True).start()
        try:
            yield f"{'https' if tls else 'http'}://127.0.0.1:{listener.getsockname()[1]}"
        finally:
            with contextlib.suppress(OSError):
                listener.shutdown(socket.SHUT_RDWR)


def read_head(sock: socket.socket) -> bytes:
    """Reads a request up to its body."""
    head = b""
    while not head.endswith(b"\r\n\r\n"):
        if not (byte := sock.recv(1)):
            raise ConnectionResetError
        head += byte
    return head


def replying(response: bytes) -> Handler:
    return lambda sock: (read_head(sock), sock.sendall(response))


def read_until_closed(sock: socket.socket) -> None:
    while sock.recv(65_536):
        pass


def stalling_after(response: bytes) -> Handler:
    return lambda sock: (read_head(sock), sock.sendall(response), read_until_closed(sock))


def client(url: str, **options: float) -> contextlib.closing[Hub]:
    return contextlib.closing(Hub(url, **{"patience": 0, **options}))


def cause_of_failure(url: str, **options: float) -> BaseException | None:
    with client(url, **options) as hub, pytest.raises(Unreachable) as failure:
        hub.swarms()
    return failure.value.__cause__


def download(url: str, waits: _Waits | None = None) -> contextlib.closing[_Download]:
    return contextlib.closing(_Transport(can_fail_over=False).open(
        _Endpoint(url), "GET", "/", {}, timeout=30, connect_timeout=30, waits=waits or _Waits()))


# Errors

BROKEN_RESPONSES = {
    "nothing": (b"", http.client.RemoteDisconnected),
    "only an interim response": (b"HTTP/1.1 103 Hints\r\n\r\n", http.client.RemoteDisconnected),
    "another protocol": (b"SSH-2.0\r\n", http.client.BadStatusLine),
    "another protocol without a line break": (b"\x15\x03\x01\x00\x02", http.client.BadStatusLine),
    "another version": (b"HTTP/2.0 200 OK\r\n\r\n", http.client.UnknownProtocol),
    "cut in the status": (b"HTTP/1.1 20", http.client.BadStatusLine),
    "cut in the headers": (b"HTTP/1.1 200 OK\r\nContent-Ty", http.client.HTTPException),
    "cut after the length": (b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n", http.client.IncompleteRead),
    "cut in the body": (SWARMS[:-1], http.client.IncompleteRead),
    "cut in a chunk": (CHUNKED + b"5\r\nab", http.client.IncompleteRead),
    "invalid chunk size": (CHUNKED + b"zz\r\n", http.client.IncompleteRead),
    "endless header": (b"HTTP/1.1 200 OK\r\nX: " + b"1" * 70_000, http.client.LineTooLong),
    "endless headers": (b"HTTP/1.1 200 OK\r\n" + b"X: 1\r\n" * 200, http.client.HTTPException),
}


@pytest.mark.parametrize("name", BROKEN_RESPONSES)
def test_a_broken_response_has_the_standard_librarys_error_as_its_cause(name: str) -> None:
    response, error = BROKEN_RESPONSES[name]
    with serving(replying(response)) as url:
        assert isinstance(cause_of_failure(url), error)


def test_a_truncated_body_reports_what_arrived_and_what_is_missing() -> None:
    with serving(replying(answer(200, b"abc", Content_Length="10"))) as url:
        cause = cause_of_failure(url)
    assert isinstance(cause, http.client.IncompleteRead)
    assert (cause.partial, cause.expected) == (b"abc", 7)


def test_a_refused_connection_is_the_cause() -> None:
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        assert isinstance(cause_of_failure(f"http://127.0.0.1:{unused.getsockname()[1]}"), ConnectionRefusedError)


def test_a_rejection_is_read_although_the_body_could_not_be_sent() -> None:
    rejection = answer(413, "<title>Too Large</title>", "text/html")
    with serving(replying(rejection)) as url, client(url) as hub, pytest.raises(NotTheHub, match="Too Large"):
        hub.swarm().join("ann").state.set("n", "x" * 20_000_000)


# Connections


def test_a_connection_is_reused_only_after_a_clean_response() -> None:
    body = SWARMS.partition(b"\r\n\r\n")[2]
    expected = {
        SWARMS: 1, CHUNKED + b"%x\r\n%s\r\n0\r\n\r\n" % (len(body), body): 1, SWARMS + b"stray": 3,
        answer(200, body, Connection="close"): 3, SWARMS.replace(b"HTTP/1.1", b"HTTP/1.0"): 3,
    }
    accepted: list[bytes] = []

    def handle(sock: socket.socket) -> None:
        accepted.append(response)
        while read_head(sock):
            sock.sendall(response)

    for response, count in expected.items():
        with serving(handle) as url, client(url) as hub:
            assert [hub.swarms() for _ in range(3)] == [["default"]] * 3
        assert accepted.count(response) == count, response


def test_proxy_variables_are_ignored(monkeypatch: pytest.MonkeyPatch) -> None:
    with impostor(in_turn(None)) as proxy, impostor(in_turn(SWARMS)) as server, client(server.url) as hub:
        for name in ("http_proxy", "https_proxy", "all_proxy", "no_proxy"):
            for spelling in (name, name.upper()):
                monkeypatch.setenv(spelling, "" if name == "no_proxy" else proxy.url)
        assert (hub.swarms(), proxy.asked) == (["default"], [])


# Timeouts and failover


@pytest.mark.parametrize("can_fail_over", [False, True])
def test_a_reused_connection_takes_the_timeout_of_its_request(can_fail_over: bool) -> None:
    with serving(stalling_after(SWARMS)) as url:
        transport, endpoint = _Transport(can_fail_over=can_fail_over), _Endpoint(url)
        transport.request(endpoint, "GET", "/", None, {}, timeout=600, connect_timeout=30, waits=None, reuse=True)
        with pytest.raises(TimeoutError):
            transport.request(endpoint, "GET", "/", None, {}, timeout=0.05, connect_timeout=30, waits=None, reuse=True)


@pytest.mark.real_time
def test_the_timeout_limits_silence_and_not_the_whole_response() -> None:
    def trickle(sock: socket.socket) -> None:
        read_head(sock)
        for start in range(0, len(SWARMS), 8):
            sock.sendall(SWARMS[start:start + 8])
            time.sleep(0.1)

    with serving(trickle) as url, client(url, timeout=1) as hub:
        assert hub.swarms() == ["default"]


@pytest.mark.real_time
@pytest.mark.parametrize("size", [1, 20_000_000], ids=["while receiving", "while sending"])
def test_a_request_leaves_a_hub_that_fails_its_probe(size: int) -> None:
    has_ended = threading.Event()

    def handle(sock: socket.socket) -> None:
        if read_head(sock).startswith(b"GET /readyz "):
            sock.sendall(answer(503))
        has_ended.wait(60)

    with serving(handle) as first, impostor(in_turn(answer(200, {"keys": []}))) as second:
        with client(f"{first}, {second.url}", timeout=600) as hub:
            hub.swarm().join("ann").state.batch([{"state_key": "n", "value": "x" * size}])
        has_ended.set()
        assert len(second.asked) == 1


@pytest.mark.real_time
def test_a_request_stays_on_a_hub_that_passes_its_probe() -> None:
    was_probed = threading.Event()

    def handle(sock: socket.socket) -> None:
        if read_head(sock).startswith(b"GET /readyz "):
            was_probed.set()
        was_probed.wait(60)
        sock.sendall(SWARMS)

    with serving(handle) as first, impostor(in_turn(None)) as second, client(f"{first}, {second.url}") as hub:
        assert (hub.swarms(), second.asked) == (["default"], [])


# Streams


def test_a_stream_returns_its_valid_part_before_the_error() -> None:
    with serving(replying(CHUNKED + b"2\r\nok\r\nzz\r\n")) as url, download(url) as stream:
        assert stream.read(30) == b"ok"
        with pytest.raises(http.client.IncompleteRead):
            stream.read(30)


def test_a_stream_buffers_little_and_loses_nothing() -> None:
    body = os.urandom(4 << 20)
    with serving(replying(answer(200, body))) as url, download(url) as stream:
        chunks = list(iter(lambda: stream.read(30), b""))
    assert max(map(len, chunks)) <= 65_536
    assert b"".join(chunks) == body


def test_ending_the_waits_ends_a_silent_stream() -> None:
    waits = _Waits()
    with serving(stalling_after(CHUNKED)) as url, download(url, waits) as stream:
        with pytest.raises(TimeoutError):
            stream.read(0.01)
        threading.Timer(0.05, waits.end).start()
        with pytest.raises((http.client.IncompleteRead, OSError)) as failure:
            stream.read(600)
        assert not isinstance(failure.value, TimeoutError)


# TLS


@pytest.fixture(scope="module")
def certificate(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A self-signed certificate for 127.0.0.1. Its key is in the file "key" beside it."""
    if shutil.which("openssl") is None:
        pytest.skip("needs openssl")
    path = tmp_path_factory.mktemp("tls") / "certificate"
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=test", "-addext",
         "subjectAltName=IP:127.0.0.1", "-keyout", path.with_name("key"), "-out", path],
        check=True, capture_output=True)
    return path


@pytest.fixture
def tls(certificate: Path) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, certificate.with_name("key"))
    context.set_alpn_protocols(["h2", "http/1.1"])
    return context


def test_an_untrusted_certificate_is_not_retried(tls: ssl.SSLContext) -> None:
    with serving(replying(SWARMS), tls) as url:
        assert isinstance(cause_of_failure(url, patience=600), ssl.SSLCertVerificationError)


def test_the_programs_default_https_context_applies(tls: ssl.SSLContext, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ssl, "_create_default_https_context", ssl._create_unverified_context)
    with serving(replying(SWARMS), tls) as url, client(url) as hub:
        assert hub.swarms() == ["default"]


@pytest.mark.parametrize("hubs", [1, 2])
def test_a_tls_connection_carries_several_large_responses(
    tls: ssl.SSLContext, certificate: Path, monkeypatch: pytest.MonkeyPatch, hubs: int
) -> None:
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate))
    name = "x" * 300_000
    protocols: list[str | None] = []

    def handle(sock: socket.socket) -> None:
        assert isinstance(sock, ssl.SSLSocket)
        protocols.append(sock.selected_alpn_protocol())
        while read_head(sock):
            sock.sendall(answer(200, {"swarms": [{"swarm": name}], "next": None}))

    with serving(handle, tls) as url, client(", ".join([url] * hubs)) as hub:
        assert [hub.swarms() for _ in range(3)] == [[name]] * 3
    assert protocols == ["http/1.1"]


def test_a_wait_can_be_ended_over_tls(tls: ssl.SSLContext, certificate: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate))
    is_waiting = threading.Event()

    def wait() -> None:
        with pytest.raises(WaitEnded):
            hub.swarm().task("1", wait_ms=600_000)

    def handle(sock: socket.socket) -> None:
        read_head(sock)
        is_waiting.set()
        read_until_closed(sock)

    with serving(handle, tls) as url, client(url) as hub:
        together(wait, lambda: (is_waiting.wait(30), hub.end_waits()), seconds=15)
