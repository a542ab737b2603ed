"""A proxy in front of a real hub, which lets a test replace, delay or lose responses."""

import contextlib
import functools
import http.client
import json
import unittest
from collections.abc import Callable

from impostor import Impostor, answer


class Relay:
    """Records each request in `requests` as its path's last segment and its body.

    `intercept(path, body, forward)` returns the bytes of the response, or None to close the connection without one.
    """

    def __init__(self, test: unittest.TestCase, port: int, intercept=lambda _path, _body, forward: forward()) -> None:
        self.requests: list[tuple[str, dict]] = []
        self._port = port
        self._intercept = intercept
        self._server = Impostor(self._respond)
        self.url = self._server.url
        test.addCleanup(self._server.close)

    def bodies(self, name: str) -> list[dict]:
        return [body for segment, body in self.requests if segment == name]

    def delayed(self, path: str) -> Callable[[], bytes | None]:
        """Call it within `intercept`. It returns a function with which any thread can forward that POST later."""
        request = self._server.current
        return functools.partial(self._send, "POST", path, request.body, request.headers)

    def _respond(self, method: str, path: str) -> bytes | None:
        body = json.loads(self._server.current.body or "{}")
        self.requests.append((path.rpartition("/")[2], body))
        return self._intercept(path, body, lambda: self._forward(method, path))

    def _forward(self, method: str, path: str) -> bytes | None:
        request = self._server.current
        return self._send(method, path, request.body, request.headers)

    def _send(self, method: str, path: str, body: bytes, headers: dict[str, str]) -> bytes | None:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self._port)) as connection:
            try:
                connection.request(method, path, body, headers)
                response = connection.getresponse()
                return answer(response.status, response.read())
            except (OSError, http.client.HTTPException):
                return None


def rejecting(field: str, response: bytes) -> Callable[[str, dict, Callable[[], bytes | None]], bytes | None]:
    """Responds in the hub's place to each request whose body has `field`."""
    return lambda _path, body, forward: response if field in body else forward()


def applying_once(
    status: int, problem: dict[str, object], *, is_lost: bool = True
) -> Callable[[str, dict, Callable[[], bytes | None]], bytes | None]:
    """Lets the hub apply the first write, but responds with an error. If `is_lost`, only the retry gets that error."""
    error = answer(status, {"detail": "", **problem})
    responses = [None, error] if is_lost else [error]

    def intercept(_path: str, body: dict, forward: Callable[[], bytes | None]) -> bytes | None:
        response = forward()
        return responses.pop(0) if body and responses else response

    return intercept
