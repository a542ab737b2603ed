"""Signed tokens from PyJWT, at a real hub (docs/operate/Security.md)."""

import contextlib
import json
import re
import shutil
from pathlib import Path

import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, x25519
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from jwt.utils import base64url_encode
from moaiflow import Hub
from real_hub import RealHub, eventually, rewrite
from token_issuer import Issuer, call, command, public_pem, sent

pytestmark = pytest.mark.essential

ACME = "/v1/swarms/acme"
STREAMS = [
    "changes", "agents/kim/presence", "agents/kim/events", "copies/events?version=2&stream=00000000000000aa",
]
PING = {"jsonrpc": "2.0", "id": 1, "method": "ping"}


@pytest.fixture
def hub():
    with contextlib.closing(RealHub(holds_time=True)) as hub:
        if "a test controls the clock" not in hub.log:
            pytest.skip("SKIPPED: only a debug build has a test clock")
        with hub.client as client:
            for name in ("acme", "other"):
                client.create_swarm(name)
            client.swarm("acme").join("kim").state.merge("plan", {"log": []})
        yield hub


@pytest.fixture
def issuer(hub):
    return Issuer(hub).register()


def routes(hub):
    """Each route that needs a token, as its permission and a request that is valid enough to reach the swarm."""
    values = {"swarm": "acme", "agent": "kim", "state_key": "plan"}
    found = []
    for template, methods in json.loads(call(hub, None, path="/openapi.json").text)["paths"].items():
        path = re.sub(r"\{(\w+)\}", lambda name: values.get(name[1], "1"), template)
        for method, operation in methods.items():
            if operation["x-permission"] != "none":
                found.append((operation["x-permission"], method.upper(), path + "?swarm=acme" * (path == "/mcp")))
    assert len(found) > 80
    return found


def altered(issuer):
    header, _, signature = issuer.sign(swarm="other").split(".")
    return f"{header}.{issuer.sign().split('.')[1]}.{signature}"


def mcp_session(hub, token):
    params = {"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": {"name": "test", "version": "1"}}
    response = call(hub, token, "POST", "/mcp", PING | {"method": "initialize", "params": params})
    return {"Mcp-Session-Id": response.headers["Mcp-Session-Id"]}


def test_no_route_accepts_a_wrong_token(hub, issuer):
    assert call(hub, issuer.sign()).status == 200
    wrong = {
        "algorithm": jwt.encode(issuer.claims(), issuer.key.public_key().public_bytes_raw(), algorithm="HS256"),
        "audience": issuer.sign(aud="another"), "role": issuer.sign(role="admin"),
        "expired": issuer.sign(exp=issuer.now()), "altered": altered(issuer), "absent": None,
    }
    for needs, *request in routes(hub):
        for name, token in wrong.items():
            assert call(hub, token, *request).status == 401, (name, request)
        if "acme" in request[1]:
            assert call(hub, issuer.sign(swarm="other"), *request).status == 403, request
        if needs != "read":
            role = "observer" if needs == "write" else "host"
            assert call(hub, issuer.sign(role=role), *request).status == 403, request
    for path in [f"{ACME}/{stream}" for stream in [*STREAMS, "log"]] + ["/mcp?swarm=acme"]:
        for token in [*wrong.values(), issuer.sign(swarm="other")]:
            assert call(hub, token, path=path, Accept="text/event-stream").status in (401, 403), path


def test_each_mistake_is_named(hub, issuer):
    now, stranger = issuer.now(), Issuer(hub)
    own_key = {"jwk": jwt.algorithms.OKPAlgorithm.to_jwk(stranger.key.public_key(), as_dict=True)}
    repeated = json.dumps(issuer.claims())[:-1] + ', "swarm": "other"}'
    mislabelled = base64url_encode(b'{"alg":"none"}') + b"." + issuer.sign().split(".")[1].encode()
    for word, token in [
        *((name, issuer.sign(**{name: None})) for name in issuer.claims()),
        ("EdDSA", jwt.encode(issuer.claims(), None, algorithm="none")),
        ("ES256", jwt.encode(issuer.claims(), ec.generate_private_key(ec.SECP256R1()), algorithm="ES256")),
        ("EdDSA", (mislabelled + b"." + base64url_encode(issuer.key.sign(mislabelled))).decode()),
        ("signature", jwt.encode(issuer.claims(), stranger.key, "EdDSA", own_key)),
        ("crit", jwt.encode(issuer.claims(), issuer.key, "EdDSA", {"crit": ["x"], "x": 1})),
        ("repeated", jwt.api_jws.encode(repeated.encode(), issuer.key, "EdDSA")),
        ("signature", issuer.sign() + "=="), ("three parts", issuer.sign() + "."),
        ("one hour", issuer.sign(exp=now + 3700)), ("seconds", issuer.sign(exp=now * 1000)),
        ("seconds", issuer.sign(exp=1e300)), ("seconds", issuer.sign(iat=str(now))),
        ("not valid yet", issuer.sign(nbf=now + 60)), ("not valid yet", issuer.sign(iat=now + 60)),
        ("sub", issuer.sign(sub="*")), ("sub", issuer.sign(sub="operator")), ("swarm", issuer.sign(swarm="*")),
        ("covers", issuer.sign(covers="*")), ("4000 bytes", issuer.sign(padding="x" * 4000)),
    ]:
        response = call(hub, token)
        assert response.status == 401 and word in json.loads(response.text)["detail"], (word, response.text)


def test_usual_variants_are_accepted(hub, issuer):
    now = issuer.now()
    for changes in [
        {"aud": ["shop", "hub"], "iss": "shop", "jti": "1"}, {"iat": now + 0.5, "exp": now + 3601}, {"iat": now + 20},
        {"iat": now - 3}, {"role": "observer", "sub": None}, {"role": "observer", "sub": "auth0|Kim Lee"},
    ]:
        assert call(hub, issuer.sign(**changes)).status == 200, changes


def test_a_token_acts_only_as_its_agents_and_sees_only_its_swarm(hub, issuer):
    stored = Path(hub.data, "tokens.json").read_bytes()
    kim, host = issuer.sign(), issuer.sign(role="host", covers="bot-*")
    for token, agent, status in [(kim, "kim", 200), (kim, "ann", 403), (host, "bot-1", 200), (host, "ann", 403)]:
        body = {"agent_id": agent, "edits": [{"op": "increment", "path": "/n", "by": 1}]}
        for headers in ({}, {"Expect": "100-continue"}):
            assert call(hub, token, "POST", f"{ACME}/state/plan/merge", body, **headers).status == status
    assert json.loads(call(hub, kim, path="/v1/swarms").text)["swarms"] == [{"swarm": "acme"}]
    assert json.loads(call(hub, kim, path="/readyz").text)["swarms"] == []
    assert call(hub, kim, path="/metrics").status == 403
    assert Path(hub.data, "tokens.json").read_bytes() == stored


def test_a_dashboard_session_lasts_as_long_as_its_token(hub, issuer):
    for token, status in [(altered(issuer), 401), (issuer.sign() + "; Path=/x", 422), (issuer.sign(), 200)]:
        response = call(hub, None, "POST", "/v1/session", {"token": token})
        assert (response.status, "Set-Cookie" in response.headers) == (status, status == 200)
    page = {"Cookie": response.headers["Set-Cookie"].split(";")[0], "Moai-Page": json.loads(response.text)["secret"]}
    assert call(hub, None, **page).status == 200
    assert call(hub, None, Cookie=page["Cookie"]).status == 401
    assert call(hub, None, path="/v1/swarms/other", **page).status == 403
    hub.advance(600_000)
    assert call(hub, None, **page).status == 401


def test_an_mcp_session_outlasts_a_renewal_and_belongs_to_one_user(hub, issuer):
    first = issuer.sign()
    session = mcp_session(hub, first)
    hub.advance(600_000)
    for token, status in [(first, 401), (issuer.sign(), 200), (issuer.sign(sub="ann"), 404)]:
        assert call(hub, token, "POST", "/mcp", PING, **session).status == status
    write = {"method": "tools/call", "params": {"name": "state_set", "arguments": {"state_key": "k", "value": 1}}}
    for role, status in [("observer", 404), ("agent", 200)]:
        call(hub, issuer.sign(role=role), "POST", "/mcp", PING | write)
        assert call(hub, issuer.sign(), path=f"{ACME}/state/k").status == status


@pytest.mark.parametrize("reason", ["expired", "revoked"])
def test_streams_and_waits_end_with_their_token(hub, issuer, reason):
    token, successor = issuer.sign(exp=issuer.now() + 2, person=False), Issuer(hub).register()
    monitor = command("token", "create", "--role", "observer", "--data", hub.data)
    headers = {"Accept": "text/event-stream"} | mcp_session(hub, token)
    with contextlib.ExitStack() as stack:
        paths = ["/mcp"] + [f"{ACME}/{stream}" for stream in STREAMS]
        streams = [stack.enter_context(sent(hub, token, "GET", path, **headers)).getresponse() for path in paths]
        for stream in streams:
            assert stream.status == 200, stream.read()
        wait = stack.enter_context(sent(hub, token, "POST", f"{ACME}/tasks/claim", {"wait_ms": 50_000}))
        eventually(lambda: "moai_flow_waits 1" in call(hub, monitor, path="/metrics").text)
        if reason == "expired":
            hub.advance(2_000)
        else:
            command("token", "revoke", issuer.id, "--data", hub.data)
        # MCP has no event for the end of a stream.
        for text in [stream.read() for stream in streams][1:]:
            assert json.loads(text.split(b"data:")[-1]) == {"reason": reason}
        assert wait.getresponse().status == 401
    assert [call(hub, each).status for each in (token, successor.sign())] == [401, 200]


def test_an_idle_copy_renews_its_token(hub, issuer):
    tokens = []

    def token():
        tokens.append(issuer.sign())
        return tokens[-1]

    with Hub(hub.url, token=token) as client, Hub(hub.url, token=lambda: issuer.sign(sub="ann")) as other:
        copy = client.swarm("acme").join("kim").state.copy("plan")
        hub.advance(600_000)
        eventually(lambda: len(tokens) == 2)
        rewrite(other.swarm("acme").join("ann").state, "plan", lambda _: {"log": [1]})
        eventually(lambda: copy.value["log"] == [1])


def test_a_user_has_one_rate_for_all_tokens(hub, issuer):
    statuses = [call(hub, issuer.sign(jti=str(n)), "POST", "/mcp", [PING] * 50).status for n in range(21)]
    assert statuses == [200] * 20 + [429]
    assert call(hub, issuer.sign(sub="ann")).status == 200
    assert call(hub, issuer.sign(swarm="other"), path="/v1/swarms/other").status == 200
    hub.advance(1_000)
    assert call(hub, issuer.sign()).status == 200


def test_an_older_token_does_not_open_a_reused_name(hub, issuer):
    old = issuer.sign()
    hub.advance(6_000)
    in_use, unused = issuer.sign(jti="in use"), issuer.sign(jti="unused")
    assert call(hub, in_use).status == 200
    with hub.admin() as admin:
        admin.delete_swarm("acme")
        admin.create_swarm("acme")
    assert [call(hub, token).status for token in (in_use, unused)] == [401, 401]
    hub.advance(1_000)
    new = issuer.sign()
    hub.kill()
    hub.advance(60_000)
    hub.start()
    assert [call(hub, token).status for token in (old, new)] == [401, 200]
    for needs, *request in routes(hub):
        if "acme" in request[1]:
            assert call(hub, old, *request).status == (403 if needs == "administer" else 401), request


def test_a_restart_does_not_let_a_deleted_swarms_token_into_its_successor(hub, issuer):
    unused = issuer.sign()
    with hub.admin() as admin:
        admin.delete_swarm("acme")
    hub.kill()
    hub.start()
    with hub.admin() as admin:
        admin.create_swarm("acme")
        admin.create_swarm("fresh")
    assert call(hub, unused).status == 401
    # A name that was not in use keeps the margin for the issuer's clock.
    assert call(hub, issuer.sign(swarm="fresh", iat=issuer.now() - 3), path="/v1/swarms/fresh").status == 200


@pytest.mark.parametrize("way", ["restore", "move"])
def test_swarms_of_a_hub_with_only_an_issuer_stay_protected(hub, issuer, tmp_path, way):
    hub.stop()
    original, hub.data = hub.data, str(tmp_path / "new")
    if way == "move":
        command("move", "--from", original, "--to", hub.data)
    else:
        command("backup", tmp_path / "backup", "--data", original)
        command("restore", tmp_path / "backup", "--data", hub.data)
    hub.advance(600_000)  # The commands use the system's clock.
    hub.start()
    assert [call(hub, token).status for token in (None, issuer.sign())] == [401, 401]
    shutil.copy(Path(original, "tokens.json"), hub.data)
    assert [call(hub, token).status for token in (issuer.sign(), None)] == [200, 401]
    Path(hub.data, "tokens.json").unlink()
    eventually(lambda: call(hub, issuer.sign()).status == 401)
    assert call(hub, None).status == 401


def test_trust_takes_a_public_signing_key_once(hub, issuer):
    private = issuer.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
    for text, advice in [(private, "-pubout"), (public_pem(x25519.X25519PrivateKey.generate()), "Ed25519")]:
        assert advice in command("token", "trust", "-", "--audience", "hub", "--data", hub.data, text=text, status=2)
    first = issuer.id
    assert issuer.register().id == first
    assert command("token", "list", "--data", hub.data).split()[:2] == [first, "issuer"]


def test_a_stored_issuer_stays_readable(hub):
    shutil.copy(Path(__file__).parents[1] / "Released/issuers-1/tokens.json", hub.data)
    issuer = Issuer(hub)
    issuer.key = ed25519.Ed25519PrivateKey.from_private_bytes(bytes(32))
    assert [call(hub, token).status for token in (issuer.sign(), None)] == [200, 401]


def test_expired_stored_tokens_make_room(hub):
    with hub.admin() as admin:
        admin.create_token("observer", expires_in_ms=1_000)
        file = Path(hub.data, "tokens.json")
        tokens = json.loads(file.read_text())["tokens"]
        hub.stop()
        file.write_text(json.dumps({"tokens": tokens + [tokens[1] | {"id": f"{n:016x}"} for n in range(300)]}))
        hub.advance(1_000)
        hub.start()
        admin.create_token("observer")
        assert len(admin.tokens()) == 102


def test_a_login_can_declare_a_person_unless_its_name_is_an_agents(hub, issuer):
    def answer(name, **claims):
        asked = call(hub, issuer.sign(sub="bot"), "POST", f"{ACME}/questions", {"question": "Refund?"})
        path = f"{ACME}/questions/{json.loads(asked.text)['id']}/answer"
        return call(hub, issuer.sign(sub=name, **claims), "POST", path, {"answer": "yes"}).status

    assert call(hub, issuer.sign(sub="worker"), "PUT", f"{ACME}/agents/worker", {}).status in (200, 201)
    assert [answer("pat"), answer("pat", person=True), answer("worker", person=True)] == [403, 200, 403]


def test_a_person_who_was_away_for_a_week_can_answer(hub):
    with hub.admin() as admin:
        admin.swarm("acme").join("pat").register(capabilities=["person"])
        issuer = Issuer(hub).register()
        for _ in range(7):
            hub.advance(24 * 3_600_000)
            admin.swarm("acme").join("bot").state.increment("days")
        question = admin.swarm("acme").join("bot").ask_person("Refund?")["id"]
    response = call(hub, issuer.sign(sub="pat"), "POST", f"{ACME}/questions/{question}/answer", {"answer": "yes"})
    assert response.status == 200


def test_a_login_from_another_time_names_the_clock(hub, issuer):
    response = call(hub, issuer.sign(iat=issuer.now() + 3_600, exp=issuer.now() + 4_000))
    assert response.status == 401 and "clock" in response.text
