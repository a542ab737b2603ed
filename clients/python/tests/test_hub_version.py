"""The error for a hub that is older than the client, with both clients against a stub server."""

import asyncio
import inspect
import threading
from collections.abc import Callable
from typing import Any

import pytest
from impostor import Script, answer, impostor, in_turn
from moaiflow import AsyncHub, Hub, HubError, __version__

Call = Callable[[Any], Any]
Errors = Callable[..., list[HubError]]

MAJOR, MINOR = map(int, __version__.split(".")[:2])
UPGRADE = f"the hub runs MoaiFlow 0.7.0, but this client is {__version__}; upgrade the hub"
UNKNOWN_ROUTE = answer(404, {"code": "not_found", "detail": "there is no /v1/swarms/default here"})
UNKNOWN_METHOD = answer(405, {"code": "method_not_allowed", "detail": "/v1/swarms/{swarm} does not support GET"})
UNKNOWN_FIELD = answer(422, {"code": "invalid", "field": "/new", "detail": "/new: there is no such field here"})
CALLS: dict[str, Call] = {
    "read": lambda hub: hub.swarm().status(),
    "write": lambda hub: hub.swarm().join("ann").state.merge("k", 1),
    "transaction": lambda hub: hub.swarm().join("ann").state.transact(lambda tx: tx.read_many(["a", "b"])),
    "worker": lambda hub: hub.swarm().join("ann").work(print, handle_signals=False),
    "stream": lambda hub: hub.swarm().state.follow(),
    "copy": lambda hub: hub.swarm().join("ann").state.copy("k"),
    "collection": lambda hub: hub.swarm().state.collection("k/"),
}


def health(version: object) -> bytes:
    return answer(200, {"status": "ok", "id": "1", "version": version})


def refusing(refusal: bytes, *healths: bytes | None) -> Script:
    """Responds to /healthz with each of `healths` in turn, and to all other requests with `refusal`."""
    next_health = in_turn(*healths)
    return lambda method, path: next_health(method, path) if path.endswith("/healthz") else refusal


def sync_errors(url: str, *calls: Call, **options: Any) -> list[HubError]:
    errors = []
    with Hub(url, **options) as hub:
        for call in calls:
            with pytest.raises(HubError) as raised:
                next(call(hub))
            errors.append(raised.value)
    return errors


def async_errors(url: str, *calls: Call, **options: Any) -> list[HubError]:
    async def run() -> list[HubError]:
        errors = []
        async with AsyncHub(url, **options) as hub:
            for call in calls:
                with pytest.raises(HubError) as raised:
                    await (anext(result) if inspect.isasyncgen(result := call(hub)) else result)
                errors.append(raised.value)
        return errors

    return asyncio.run(run())


@pytest.fixture(params=[sync_errors, async_errors])
def errors_of(request: pytest.FixtureRequest) -> Errors:
    """A function that makes calls with one client, and returns the error of each."""
    return request.param


@pytest.mark.parametrize("call", CALLS)
@pytest.mark.parametrize(("refusal", "status", "code"), [
    (UNKNOWN_ROUTE, 404, "not_found"), (UNKNOWN_METHOD, 405, "method_not_allowed"), (UNKNOWN_FIELD, 422, "invalid"),
], ids=["route", "method", "field"])
def test_the_error_names_both_versions(errors_of: Errors, call: str, refusal: bytes, status: int, code: str) -> None:
    with impostor(refusing(refusal, health("0.7.0"))) as hub:
        (error,) = errors_of(hub.url, CALLS[call])
    assert (error.status, error.code, error.detail) == (status, code, UPGRADE)
    assert UPGRADE in str(error)
    assert hub.asked[1:] == ["GET /healthz"]


@pytest.mark.parametrize("version", [__version__, f"{MAJOR}.{MINOR}.0-dev", f"{MAJOR}.{MINOR + 10}.0", "100.0.0"])
def test_a_current_hub_keeps_its_error_and_is_asked_once(errors_of: Errors, version: str) -> None:
    with impostor(refusing(UNKNOWN_FIELD, health(version))) as hub:
        errors = errors_of(hub.url, CALLS["write"], CALLS["write"], CALLS["stream"])
    assert [error.detail for error in errors] == ["/new: there is no such field here"] * 3
    assert hub.asked.count("GET /healthz") == 1


def test_a_hub_that_was_upgraded_is_no_longer_blamed(errors_of: Errors) -> None:
    with impostor(refusing(UNKNOWN_FIELD, health("0.7.0"), health(__version__))) as hub:
        errors = errors_of(hub.url, CALLS["write"], CALLS["write"])
    assert [error.detail == UPGRADE for error in errors] == [True, False]


@pytest.mark.parametrize("failure", [
    None, answer(404, "Not found", "text/plain"), answer(503, {"version": "0.7.0"}), answer(200, {"status": "ok"}),
    answer(200, '{"version": "0.'), health(0.7), health("unknown"),
], ids=["closed", "not forwarded", "unavailable", "no version", "truncated", "number", "word"])
def test_after_a_failed_lookup_the_error_stands_and_the_client_asks_again(
    errors_of: Errors, failure: bytes | None
) -> None:
    with impostor(refusing(UNKNOWN_FIELD, failure, health("0.7.0"))) as hub:
        errors = errors_of(hub.url, CALLS["write"], CALLS["write"])
    assert [error.detail for error in errors] == ["/new: there is no such field here", UPGRADE]


@pytest.mark.real_time
def test_a_lookup_without_a_response_ends_after_the_timeout(errors_of: Errors) -> None:
    has_ended = threading.Event()

    def respond(_method: str, path: str) -> bytes | None:
        if path != "/healthz":
            return UNKNOWN_FIELD
        has_ended.wait(60)
        return None

    with impostor(respond) as hub:
        (error,) = errors_of(hub.url, CALLS["write"], timeout=1)
        has_ended.set()
    assert error.detail == "/new: there is no such field here"


@pytest.mark.parametrize(("status", "code"), [(403, "forbidden"), (404, "unknown_swarm"), (409, "merge_conflict")])
def test_other_errors_need_no_lookup(errors_of: Errors, status: int, code: str) -> None:
    with impostor(refusing(answer(status, {"code": code, "detail": "no"}), health("0.7.0"))) as hub:
        errors = errors_of(hub.url, CALLS["write"], CALLS["stream"])
    assert ([error.detail for error in errors], len(hub.asked)) == (["no", "no"], 2)


def test_the_lookup_has_the_path_and_the_token_that_a_proxy_needs(errors_of: Errors) -> None:
    with impostor(refusing(UNKNOWN_ROUTE, health("0.7.0"))) as hub:
        errors_of(f"{hub.url}/moai", CALLS["read"], token="secret")
    assert (hub.asked[1], hub.headers[1]["Authorization"]) == ("GET /moai/healthz", "Bearer secret")
