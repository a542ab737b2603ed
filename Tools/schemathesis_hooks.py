"""Shortens the waits in the requests that schemathesis generates for Tools/test-clients.

A long poll that asks for more than the request timeout would look like a hub that hangs.
"""

from typing import Any

import schemathesis

SHORT_WAIT_MS = 50


@schemathesis.hook
def before_call(context: schemathesis.HookContext, case: schemathesis.Case, kwargs: dict[str, Any]) -> None:
    shorten(case.query, "wait_ms", limit=60_000)
    shorten(case.body, "wait_ms", limit=60_000)
    if case.path.endswith("/sync"):
        shorten(case.body, "timeout_ms", limit=300_000)


def shorten(fields: object, name: str, limit: int) -> None:
    """Shortens a valid wait. An invalid one stays unchanged, so that the hub's error response is still tested."""
    if not isinstance(fields, dict):
        return
    wait = str(fields.get(name))
    if wait.isdecimal() and SHORT_WAIT_MS < int(wait) <= limit:
        fields[name] = SHORT_WAIT_MS
