"""A TCP relay between a client and a real hub, which counts bytes and can cut or silence its connections."""

import contextlib
import socket
import threading
import time
import unittest
from dataclasses import dataclass


@dataclass
class Link:
    ends: tuple[socket.socket, socket.socket]
    is_silent: bool = False


class Network:
    def __init__(self, test: unittest.TestCase, port: int) -> None:
        self.bytes = 0
        self.dropped = 0
        self.links: list[Link] = []
        self.is_up = True
        # With a limit, the relay carries 20 pieces a second.
        self.bytes_per_second: int | None = None
        self._port = port
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()
        test.addCleanup(self._close)

    def cut(self) -> None:
        """Breaks all connections, and refuses new ones until `is_up` is set."""
        self.is_up = False
        for link in self.links:
            shut_down(*link.ends)

    def silence(self) -> None:
        """The current connections stay open, but carry nothing."""
        for link in self.links:
            link.is_silent = True

    def change(self) -> None:
        """The client sees its connections break, but the hub's ends stay open."""
        self.silence()
        for link in list(self.links):
            shut_down(link.ends[0])

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                near = self._listener.accept()[0]
                if not self.is_up:
                    near.close()
                    continue
                link = Link((near, socket.create_connection(("127.0.0.1", self._port))))
                self.links.append(link)
                for source, sink in (link.ends, link.ends[::-1]):
                    sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    threading.Thread(target=self._pump, args=(source, sink, link), daemon=True).start()

    def _pump(self, source: socket.socket, sink: socket.socket, link: Link) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(self.bytes_per_second // 20 if self.bytes_per_second else 1 << 16):
                if self.bytes_per_second:
                    time.sleep(len(data) / self.bytes_per_second)
                if link.is_silent:
                    self.dropped += len(data)
                else:
                    self.bytes += len(data)
                    sink.sendall(data)
        if not link.is_silent:
            shut_down(sink)

    def _close(self) -> None:
        shut_down(self._listener)
        self.cut()
        for each in (self._listener, *(end for link in self.links for end in link.ends)):
            each.close()


def shut_down(*sockets: socket.socket) -> None:
    for each in sockets:
        with contextlib.suppress(OSError):
            each.shutdown(socket.SHUT_RDWR)
