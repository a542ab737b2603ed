"""The methods of a transaction are wrapped, but `inspect` and `unittest.mock` see `async def` methods."""

import asyncio
import inspect
from unittest import mock

import pytest
from moaiflow import AsyncTransaction


@pytest.mark.parametrize("name", ["read", "edit", "set", "remove", "append", "increment"])
def test_a_method_is_a_coroutine_function(name: str) -> None:
    unbound = getattr(AsyncTransaction, name)
    bound = getattr(object.__new__(AsyncTransaction), name)
    assert inspect.isfunction(unbound) and inspect.ismethod(bound)
    assert inspect.iscoroutinefunction(unbound) and inspect.iscoroutinefunction(bound)
    assert (bound.__name__, next(iter(inspect.signature(bound).parameters))) == (name, "key")


def test_a_mock_has_awaitable_methods_with_their_signatures() -> None:
    tx = mock.create_autospec(AsyncTransaction, instance=True)
    asyncio.run(tx.set("key", 1))
    tx.set.assert_awaited_once_with("key", 1)
    with pytest.raises(TypeError):
        asyncio.run(tx.set("key"))
