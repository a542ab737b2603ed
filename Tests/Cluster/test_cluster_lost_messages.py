"""A hub that misses messages from NATS fetches them again, and does not take the gap for a trim."""

import contextlib
import re
import socket

import pytest
from moaiflow import Hub
from nats_servers import ENVIRONMENT, PROGRAM, Servers
from real_hub import RealHub, eventually
from wire import Wire

pytestmark = pytest.mark.skipif(not PROGRAM, reason="SKIPPED: there is no nats-server")

WRITES = 30


class LossyWire(Wire):
    """Always drops the stored messages with some sequence numbers, as if the replica lacked them."""

    def __init__(self, port):
        self.lost, self.dropped = set(), set()
        super().__init__(port)

    def carry(self, source, sink):
        if source.getpeername()[1] != self.target:
            super().carry(source, sink)
            return
        with contextlib.suppress(OSError), source.makefile("rb") as messages:
            while line := messages.readline():
                body = messages.read(int(line.split()[-1]) + 2) if line.startswith((b"MSG", b"HMSG")) else b""
                header = re.search(rb"Nats-Stream: MOAI_J_.*?Nats-Sequence: (\d+)", body, re.DOTALL)
                if header and int(header[1]) in self.lost:
                    self.dropped.add(int(header[1]))
                else:
                    sink.sendall(line + body)
            sink.shutdown(socket.SHUT_RDWR)


@pytest.fixture
def stack(monkeypatch):
    for name, value in ENVIRONMENT.items():
        monkeypatch.setenv(name, value)
    with contextlib.ExitStack() as resources:
        yield resources


@pytest.fixture
def wire(stack):
    servers = stack.enter_context(contextlib.closing(Servers()))
    return stack.enter_context(contextlib.closing(LossyWire(servers.ports[0])))


def join_new_hub(stack, port, agent):
    hub = stack.enter_context(contextlib.closing(RealHub("--engine", f"nats://127.0.0.1:{port}")))
    return stack.enter_context(contextlib.closing(Hub(hub.url, patience=20))).swarm().join(agent)


def check_next_write(writer, other):
    """The logs include each entry's time, which the leader sends in another form than a replica."""
    writer.state.increment("n")
    assert writer.state.read("n").value == WRITES + 1
    eventually(lambda: other.state.read("n").value == WRITES + 1)
    assert writer.swarm.log(key="n")[0] == other.swarm.log(key="n")[0]


@pytest.mark.parametrize("lost", [{1}, {10}, {10, 11, 12, 20}], ids=["first", "one", "several"])
def test_an_opening_hub_reads_the_whole_log(stack, wire, lost):
    ann = join_new_hub(stack, wire.target, "ann")
    for _ in range(WRITES):
        ann.state.increment("n")
    wire.lost = lost
    ben = join_new_hub(stack, wire.port, "ben")
    check_next_write(ben, ann)
    assert wire.dropped == lost


def test_a_running_hub_catches_up(stack, wire):
    ann, ben = join_new_hub(stack, wire.target, "ann"), join_new_hub(stack, wire.port, "ben")
    wire.lost = {10}
    for _ in range(WRITES):
        ann.state.increment("n")
    check_next_write(ben, ann)
    assert wire.dropped == {10}
