"""Negative values of `if_revision` in a request that changes a task."""

import contextlib
import http.client
import json

import pytest
from real_hub import RealHub


def send(hub, method, path, **body):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", hub.port, timeout=60)) as connection:
        text = json.dumps({"agent_id": "ann", **body})
        connection.request(method, f"/v1/swarms/default/{path}", text, {"Content-Type": "application/json"})
        response = connection.getresponse()
        return response.status, json.load(response)


@pytest.mark.parametrize("revision", [-1, -(2**63)])
def test_a_negative_revision_is_refused(revision):
    with contextlib.closing(RealHub()) as hub:
        _, task = send(hub, "POST", "tasks", title="old", payload=1)
        path = f"tasks/{task['id']}"

        status, problem = send(hub, "PATCH", path, title="new", if_revision=revision)
        assert (status, problem["field"]) == (422, "/if_revision")

        status, changed = send(hub, "PATCH", path, priority="high", if_revision=task["revision"])
        assert (status, changed["title"]) == (200, "old")
