"""Sends the requests that test the limits of the journal's decoders."""

import contextlib
import dataclasses
import http.client
import json
import time
import uuid
from collections.abc import Callable

DEPTH = 64
DAY_MS = 86_400_000
# The hub's last defence. A request that gets this far lacks a check with a useful message.
LAST_DEFENCE = "exceeds a limit of the journal"


class Refused(Exception):
    def __init__(self, problem):
        super().__init__(json.dumps(problem)[:300])
        self.problem = problem


class Caller:
    """Sends the requests of one case, which has its own key, agent and random numbers."""

    def __init__(self, port, swarm, name, chance):
        self.port = port
        self.swarm = swarm
        self.name = name
        self.chance = chance

    def send(self, method, path, body=None, **headers):
        target = f"/v1/swarms/{self.swarm}/{path}".rstrip("/")
        content = None if body is None else json.dumps(body, ensure_ascii=False).encode()
        headers |= {"Content-Type": "application/json", "Idempotency-Key": uuid.uuid4().hex}
        # On a busy machine, a hub in a cluster may be briefly unable to confirm that it is current.
        for _ in range(60):
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=300)) as connection:
                connection.request(method, target, content, headers)
                response = connection.getresponse()
                text = response.read().decode()
            if response.status != 503:
                break
            time.sleep(1)
        assert response.status < 500 and LAST_DEFENCE not in text, f"status {response.status}: {text[:400]}"
        if response.status >= 400:
            raise Refused(json.loads(text))
        return json.loads(text)

    def post(self, path, /, **body):
        return self.send("POST", path, {"agent_id": self.name, **body})

    def put(self, path, /, **body):
        return self.send("PUT", path, {"agent_id": self.name, **body})

    def merge(self, **body):
        return self.post(f"state/{self.name}/merge", **body)

    def read(self):
        return self.send("GET", f"state/{self.name}")

    def register(self, name=None, **profile):
        name = name or self.name
        self.put(f"agents/{name}", **{"agent_id": name, "heartbeat_interval_ms": DAY_MS, **profile})
        return name

    def add_task(self, **fields):
        return self.post("tasks", **{"payload": 1, **fields})["id"]

    def finish_task(self, action, **body):
        self.register()
        task = self.add_task()
        token = self.post(f"tasks/{task}/claim", lease_ms=DAY_MS)["lease"]["token"]
        return self.post(f"tasks/{task}/{action}", token=token, **body)

    def propose(self, **fields):
        fields = {"body": 1, "electorate": [self.register()], "timeout_ms": DAY_MS, **fields}
        return self.post("proposals", **fields)["id"]

    def vote(self, proposal, **fields):
        return self.post(f"proposals/{proposal}/votes", **(fields or {"vote": "for"}))

    def ask(self, **fields):
        return self.post("questions", **{"question": "Which?", **fields})["id"]

    def edit_copy(self, edit, **body):
        """A rejected edit has status 200, so only the key shows its outcome."""
        copy, stream = (f"{self.chance.getrandbits(64):016x}" for _ in range(2))
        before = self.read()["revision"]
        self.post("copies/open", stream=stream, copies=[{"copy_id": copy, "state_key": self.name}])
        self.post(f"copies/{copy}/edits", edits=[{"n": 1, **edit}], **body)
        if self.read()["revision"] == before:
            raise Refused({"code": "rejected edit"})

    def nested(self, depth):
        """A value of `depth` levels of lists and objects. The innermost level may be empty."""
        value = self.chance.choice([1, "text", True])
        for level in range(depth):
            shapes = [[value], {"v": value}]
            value = self.chance.choice(shapes if level else [*shapes, [], {}])
        return value

    def text(self, size):
        """A text of `size` bytes, which has fewer characters than that."""
        wide = self.chance.choice("é€🐝")
        return "x" * (size - len(wide.encode())) + wide

    def word(self, size):
        return self.name.ljust(size, "x")

    def words(self, count):
        return [f"{self.name}-{number}" for number in range(count)]


@dataclasses.dataclass(frozen=True)
class Kind:
    group: str
    name: str
    limit: int
    send: Callable
