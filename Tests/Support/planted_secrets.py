"""Writes a secret into each kind of value and facet, removes it again, and searches for what is left (§6.7).

Each secret names its place, so a failure says which part of the swarm has kept it.
"""

import contextlib
import json
import os
import pathlib
import re
import urllib.request

from test_hub_documents import Caller, ok

POLICIES = [{"pattern": "checked", "schema": {"properties": {"level": {"enum": ["low"]}}}}]
KEYS = ["register", "map", "set", "hidden", "plan", "large", "notes.md", "checked", "voted", "rewound", "typed"]


def secrets_in(data):
    return {name.decode() for name in re.findall(rb"SECRET_([a-z0-9_]+?)_END", data)}


def secret(place):
    return f"SECRET_{place}_END"


def secrets_in_files(folder):
    found = set()
    # Files and folders can vanish during the search.
    for parent, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                found |= secrets_in(pathlib.Path(parent, name).read_bytes())
    return found


def secrets_in_backup(hub):
    request = urllib.request.Request(f"{hub.url}/v1/backup", b"", {"Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=60) as response:
        return secrets_in(response.read())


class Planted:
    """A swarm whose current values have no secret, but whose history has many."""

    def __init__(self, hub, swarm="acme", **settings):
        self.ann = Caller(hub, swarm, "ann")
        self.bob = Caller(hub, swarm, "bob")
        # The requests whose stored responses quote a secret.
        self.retries = []
        hub.client.create_swarm(swarm, {"policies": POLICIES, **settings})
        self._plain_values()
        self._documents()
        self._copy(hub.client)
        self._agents_and_work()
        self._decisions()

    def _set(self, key, value, by=None, **fields):
        by = by or self.ann
        return ok(by.send("PUT", f"state/{key}", {"agent_id": by.agent, "value": value, **fields}))

    def _delete(self, path):
        ok(self.ann.send("DELETE", f"{path}?agent_id=ann"))

    def _retried(self, path, **body):
        once = f"retry-{len(self.retries)}"
        self.retries.append((path, once, body))
        return self.bob.post(path, once=once, **body)[1]

    def _plain_values(self):
        for kind, first, second in (
            ("register", secret("register"), "public"),
            ("map", {"note": secret("field"), secret("field_name"): 1}, {"note": "public"}),
            ("set", [secret("element")], ["public"]),
        ):
            self._set(kind, second, base=self._set(kind, first, crdt_type=kind)["cursor"])
        base = self._set("hidden", "first")["cursor"]
        self._set("hidden", secret("hidden_write"), base=base)
        self._set("hidden", "public", by=self.bob, base=base)
        self._set(secret("key_name"), secret("deleted_value"))
        self._delete(f"state/{secret('key_name')}")
        self._set("rewound", "public")
        mistake = self._set("rewound", secret("rewound"))["revision"]
        ok(self.ann.send("POST", "rewind", {"author": "ann", "revision": mistake}))
        ok(self.ann.send("PUT", "memory/notes/one?persistent=true", {"agent_id": "ann", "value": secret("memory")}))
        self._delete("memory/notes/one")

    def _documents(self):
        for key, first, second in (
            ("large", {"items": ["x" * 20_000 + secret("large") + secret("large")]}, {"items": []}),
            ("notes.md", f"# Notes\n\n{secret('line')}\n", "# Notes\n"),
            ("plan", {"note": secret("document")}, {"note": "public"}),
        ):
            self.old_base = ok(self.ann.post(f"state/{key}/merge", merge=first))["base"]
            ok(self.ann.post(f"state/{key}/merge", merge=second, base=self.old_base))
        refused = self._retried("state/plan/merge", merge={"note": secret("conflict")}, base=self.old_base)
        ok(self.bob.settle(refused["conflict_id"], discard=True))
        dropped = {"note": secret("dropped")}
        assert self._retried("state/plan/merge", merge=dropped, base=self.old_base, prefer="stored")["dropped"]
        self._set("checked", {"level": "low"}, crdt_type="map")
        put = {"op": "put", "field": "level", "value": secret("violation")}
        assert self._retried("state/checked/ops", ops=[put])["violations"]

    def _copy(self, client):
        state = client.swarm(self.ann.swarm).join("cid").state
        state.merge("typed", {"text": ""})
        with state.copy("typed") as copy:
            for text in (secret("copy"), "public"):
                with copy.edit() as draft:
                    draft.value["text"] = text
                copy.flush()
        client.close()

    def _agents_and_work(self):
        ann = self.ann
        ok(ann.send("PUT", "agents/ann", {"agent_id": "ann", "metadata": {"key": secret("metadata")}}))
        ok(self.bob.post("messages", to="ann", body=secret("message")))
        (message,) = ok(ann.post("agents/ann/inbox/receive"))["messages"]
        ok(ann.post("agents/ann/inbox/ack", ids=[message["id"]]))
        token = ok(ann.post("reservations", names=[secret("lock")], purpose=secret("purpose")))["token"]
        assert secret("purpose") in json.dumps(self.bob.post("reservations", names=[secret("lock")], lease_ms=1_000))
        ok(ann.post("reservations/release", token=token))
        task = ok(ann.post("tasks", title=secret("title"), payload=secret("payload")))["id"]
        ok(ann.post(f"tasks/{task}/notes", text=secret("task_note")))
        token = ok(ann.post("tasks/claim"))["tasks"][0]["lease"]["token"]
        ok(ann.post(f"tasks/{task}/complete", token=token, result=secret("result")))
        ok(ann.post("prune", ended_by="2100-01-01T00:00:00Z"))

    def _decisions(self):
        def change(note):
            return [{"state_key": "voted", "merge": {"note": note}, "base": ok(self.ann.get("state/voted"))["base"]}]

        def approve(writes):
            proposal = ok(self.ann.post("proposals", body="change", electorate=["ann"], on_approval=writes))["id"]
            ok(self.ann.post(f"proposals/{proposal}/votes", vote="for"))

        approve([{"state_key": "voted", "value": {"note": secret("plain_proposal")}, "crdt_type": "map"}])
        approve(change(secret("proposed_change")))
        asked = self.ann.post("questions", question="OK?", choices=["yes", "no"], on_answer={"yes": change("public")})
        ok(self.bob.post(f"questions/{ok(asked)['id']}/answer", answer="yes"))
        self._delete("agents/ann")

    def secrets_in_responses(self, hub=None):
        caller = Caller(hub or self.bob.hub, self.bob.swarm, "bob")
        paths = [
            "changes?since=0", "changes?since=3", "log?limit=1000", "conflicts", "proposals", "questions", "tasks",
            "agents", "agents/ann/history", "agents/bob/history", "overview", "reservations", "search?q=SECRET",
        ]
        paths += [f"state/{key}{view}" for key in KEYS for view in ("", "/history", "/explain", "?at=2")]
        responses = [caller.get(path) for path in paths]
        assert all(status < 500 for status, _ in responses)
        responses += [caller.post(path, once=once, **body) for path, once, body in self.retries]
        responses.append(caller.merge(merge={"note": "probe"}, base=self.old_base, keep=False))
        return secrets_in(json.dumps(responses).encode())
