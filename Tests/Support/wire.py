"""Lines between programs on this machine, which a test can cut or slow down."""

import contextlib
import socket
import threading
import time

from real_hub import free_ports


class Wire:
    """Carries what a program says to a server and hears from it, until it is cut: then nothing comes through, silently.

    `pace`: bytes a second that it carries each way, at most; 0: all.
    """

    def __init__(self, port: int, pace: int = 0) -> None:
        self.target, (self.port,), self.pace = port, free_ports(1), pace
        self.is_cut = threading.Event()
        self.carried_bytes = 0
        self.listener = socket.create_server(("127.0.0.1", self.port))
        # A line holds little: who writes much into one that is cut has to wait.
        self.listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                near, _ = self.listener.accept()
                try:
                    far = socket.create_connection(("127.0.0.1", self.target))
                except OSError:
                    near.close()
                    continue
                for source, sink in ((near, far), (far, near)):
                    threading.Thread(target=self.carry, args=(source, sink), daemon=True).start()

    def carry(self, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(min(self.pace // 20, 65536) or 65536):
                while self.is_cut.is_set():
                    time.sleep(0.05)
                if self.pace:
                    time.sleep(len(data) / self.pace)
                sink.sendall(data)
                self.carried_bytes += len(data)
        for end in (source, sink):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self.is_cut.clear()
        self.listener.close()
