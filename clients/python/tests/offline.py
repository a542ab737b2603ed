"""An address at which no hub responds."""

import contextlib
import socket
from collections.abc import Iterator


@contextlib.contextmanager
def offline_url() -> Iterator[str]:
    """Its port is bound but not listening, so no server can take it."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"http://127.0.0.1:{reserved.getsockname()[1]}"
