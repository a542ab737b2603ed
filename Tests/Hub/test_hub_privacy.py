"""Under default settings, a swarm is private to the account that runs its hub."""

import contextlib
import ctypes
import http.client
import json
import os
import socket
import stat
import sys
from pathlib import Path

import pytest
from moaiflow import Hub, HubError
from real_hub import RealHub
from test_hub_protected_data import run

pytestmark = pytest.mark.essential
needs_root = pytest.mark.skipif(
    sys.platform != "linux" or os.geteuid() != 0, reason="SKIPPED: only root on Linux can act as another account")

NOTE = "/v1/swarms/default/state/note"
OTHER_ACCOUNT = 54_321


@pytest.fixture
def hub():
    with contextlib.closing(RealHub()) as started:
        yield started


@pytest.fixture
def usual_umask():
    previous = os.umask(0o022)
    yield
    os.umask(previous)


def connect(port, host="127.0.0.1", account=None):
    """Linux gives a socket to the file system account of the thread that creates it."""
    with contextlib.ExitStack() as stack:
        if account is not None:
            set_account = ctypes.CDLL(None).setfsuid
            stack.callback(set_account, set_account(account))
        line = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
    line.connect((host, port))
    return line


def ask(line, method, path, body=None, **headers):
    connection = http.client.HTTPConnection("localhost")
    connection.sock = line
    connection.request(method, path, body and json.dumps(body), {"Content-Type": "application/json", **headers})
    response = connection.getresponse()
    return response.status, json.load(response), response.headers


@needs_root
@pytest.mark.parametrize("headers", [{}, {"Expect": "100-continue"}, {"Authorization": "Bearer anything"}])
def test_another_account_reaches_only_the_public_routes(hub, headers):
    run("state", "set", "note", "salary list", "--data", hub.data)
    refused = [
        ("GET", NOTE, None), ("PUT", NOTE, {"agent_id": "ann", "value": 1}), ("GET", "/metrics", None),
        ("POST", "/mcp?agent_id=ann", {"jsonrpc": "2.0", "id": 1, "method": "ping"}),
        ("POST", "/v1/session", {"token": "a.b.c"}), ("POST", "/v1/backup", None),
    ]
    for request in refused:
        with connect(hub.port, account=OTHER_ACCOUNT) as line:
            status, problem, _ = ask(line, *request, **headers)
        assert status == 401 and "another account" in problem["detail"] and "token create" in problem["detail"]
    with connect(hub.port, account=OTHER_ACCOUNT) as line:
        assert ask(line, "GET", "/readyz", **headers)[1]["swarms"] == []
        assert ask(line, "GET", "/v1/session", **headers)[1] == {"needs_token": True}
        token = run("token", "create", "--role", "observer", "--data", hub.data)
        assert ask(line, "GET", NOTE, Authorization=f"Bearer {token}")[1]["value"] == "salary list"


def test_the_own_account_may_stop_sending_before_the_hub_accepts_its_connection(hub):
    with connect(hub.port) as line:
        line.sendall(b"GET /v1/swarms HTTP/1.1\r\nHost: localhost\r\n\r\n")
        line.shutdown(socket.SHUT_WR)
        assert line.recv(12) == b"HTTP/1.1 200"


def public_paths(folder):
    return sorted(str(path) for path in Path(folder).rglob("*") if stat.S_IMODE(path.stat().st_mode) & 0o077)


@pytest.mark.usefixtures("usual_umask")
def test_data_backups_exports_and_stores_are_private(tmp_path):
    data = tmp_path / "above/data"
    with contextlib.closing(Hub.open(data)) as hub, contextlib.ExitStack() as stack:
        stack.callback(run, "stop", "--data", data)
        with hub.swarm().join("ann").state.copy("note", store=tmp_path / "stores/note") as copy, copy.edit() as draft:
            draft.value["text"] = "salary list"
        hub.backup(f"{tmp_path}/client/backups/")
        run("backup", f"{tmp_path}/remote/backups/", "--hub", json.loads((data / "hub.json").read_text())["url"])
        run("backup", tmp_path / "saved.sqlite", "--data", data)
        run("export", tmp_path / "saved.jsonl", "--data", data)
        run("restore", tmp_path / "saved.sqlite", "--data", tmp_path / "restored")
        run("import", tmp_path / "saved.jsonl", "--data", tmp_path / "imported")
        run("move", "--from", tmp_path / "restored", "--to", tmp_path / "moved")
        assert public_paths(tmp_path) == []


def test_an_export_does_not_reuse_a_draft_that_others_can_read(tmp_path):
    run("state", "set", "note", "salary list", "--data", tmp_path / "data")
    draft = tmp_path / "saved.jsonl.part"
    draft.touch()
    draft.chmod(0o666)
    with draft.open() as reader:
        run("export", tmp_path / "saved.jsonl", "--data", tmp_path / "data")
        assert reader.read() == ""


def test_a_hub_tightens_an_existing_database_and_its_log(hub):
    run("state", "set", "note", "salary list", "--data", hub.data)
    hub.kill()
    for file in Path(hub.data).glob("swarms.sqlite*"):
        file.chmod(0o644)
    hub.start()
    assert public_paths(hub.data) == []


def test_a_session_needs_its_cookie_and_its_secret_and_neither_has_the_token(hub):
    token = run("token", "create", "--role", "admin", "--data", hub.data)
    with connect(hub.port) as line:
        sessions = [ask(line, "POST", "/v1/session", {"token": token}) for _ in range(2)]
        cookies = [headers["Set-Cookie"].split(";")[0] for _, _, headers in sessions]
        secrets = [body["secret"] for _, body, _ in sessions]
        assert not any(part in "".join(cookies + secrets) for part in token.split("_")[1:])
        old_cookie = f"moai_session={token}"
        for cookie, secret in [(cookies[0], "1"), ("", secrets[0]), (cookies[0], secrets[1]), (old_cookie, "1")]:
            assert ask(line, "GET", "/v1/swarms", Cookie=cookie, **{"Moai-Page": secret})[0] == 401
        assert "Max-Age=0" in ask(line, "GET", "/v1/session", Cookie=old_cookie)[2]["Set-Cookie"]
    hub.stop()
    hub.start()
    with connect(hub.port) as line:
        assert ask(line, "GET", "/v1/swarms", Cookie=cookies[0], **{"Moai-Page": secrets[0]})[0] == 200


@pytest.mark.parametrize("is_running", [True, False])
def test_deleting_a_swarm_revokes_its_tokens_and_no_others(hub, is_running):
    target = ("--data", hub.data, "--token", run("token", "create", "--role", "admin", "--data", hub.data))
    tokens = {}
    for name in ("acme", "other"):
        run("swarms", "create", name, *target)
        tokens[name] = run("token", "create", "--role", "observer", "--for", name, "--data", hub.data)
    if not is_running:
        hub.stop()
        target = ("--data", hub.data)
    run("swarms", "delete", "acme", "--yes", *target)
    run("swarms", "create", "acme", *target)
    if not is_running:
        hub.start()
    with contextlib.closing(Hub(hub.url, token=tokens["acme"])) as former, pytest.raises(HubError, match="revoked"):
        former.swarm("acme").status()
    run("swarms", "show", "other", "--hub", hub.url, "--token", tokens["other"])


def test_a_request_that_outlasts_its_swarm_does_not_reach_the_successor(hub):
    with contextlib.closing(hub.admin()) as admin, connect(hub.port) as line:
        admin.create_swarm("acme")
        token = admin.create_token("admin", swarm="acme")["token"]
        body = b'{"role": "admin", "swarm": "acme"}'
        line.sendall(
            f"POST /v1/tokens HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token}\r\nExpect: 100-continue\r\n"
            f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n".encode())
        assert line.recv(1024).startswith(b"HTTP/1.1 100")
        admin.delete_swarm("acme")
        line.sendall(body)
        assert line.recv(12) == b"HTTP/1.1 401"
