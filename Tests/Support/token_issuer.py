"""An application that signs tokens with PyJWT, and plain requests that carry them."""

import contextlib
import http.client
import json
import os
import subprocess
import time

import jwt
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat


def command(*words, text="", status=0):
    result = subprocess.run([os.environ["MOAI_FLOW"], *words], input=text, capture_output=True, text=True, check=False)
    assert result.returncode == status, result.stderr
    return (result.stderr if status else result.stdout).strip()


def public_pem(key):
    return key.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode()


class Issuer:
    def __init__(self, hub):
        self.hub = hub
        self.key = Ed25519PrivateKey.generate()

    def register(self):
        pem = public_pem(self.key)
        self.id = command("token", "trust", "-", "--audience", "hub", "--data", self.hub.data, text=pem)
        return self

    def now(self):
        """The hub's time, in seconds."""
        return self.hub._milliseconds // 1000 if "a test controls the clock" in self.hub.log else int(time.time())

    def claims(self, **changes):
        """A change to None removes the claim."""
        now = self.now()
        usual = {"aud": "hub", "iat": now, "exp": now + 600, "swarm": "acme", "role": "agent", "sub": "kim"}
        return {name: value for name, value in (usual | changes).items() if value is not None}

    def sign(self, **changes):
        return jwt.encode(self.claims(**changes), self.key, algorithm="EdDSA")


@contextlib.contextmanager
def sent(hub, token, method, path, body=None, **headers):
    """Yields the connection, whose response may still be outstanding."""
    if token:
        headers["Authorization"] = f"Bearer {token}"
    if body is not None:
        headers["Content-Type"] = "application/json"
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", hub.port, timeout=60)) as connection:
        connection.request(method, path, None if body is None else json.dumps(body), headers)
        yield connection


def call(hub, token, method="GET", path="/v1/swarms/acme", body=None, **headers):
    """Returns the response, with its body in `text` unless it is a stream."""
    with sent(hub, token, method, path, body, **headers) as connection, connection.getresponse() as response:
        response.text = "" if "event-stream" in response.getheader("Content-Type", "") else response.read().decode()
        return response
