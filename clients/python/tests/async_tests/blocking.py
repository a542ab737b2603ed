"""Runs tests that were written for the sync client against the async client.

    python blocking.py MODULE [EXCLUDED_TEST...]

`moaiflow.Hub` is replaced by a wrapper that runs an `AsyncHub` on an event loop in another thread.
"""

import asyncio
import concurrent.futures
import contextlib
import functools
import inspect
import sys
import threading
import unittest

import moaiflow
import real_hub

LOOP = asyncio.new_event_loop()


def wait_for(awaitable):
    async def run():
        return await awaitable

    return asyncio.run_coroutine_threadsafe(run(), LOOP).result()


def iterate(generator):
    try:
        while (item := wait_for(anext(generator, generator))) is not generator:
            yield item
    finally:
        if not sys.is_finalizing():
            asyncio.run_coroutine_threadsafe(generator.aclose(), LOOP)


@contextlib.contextmanager
def enter(manager):
    value = wait_for(manager.__aenter__())
    try:
        yield blocking(value)
    except BaseException as error:
        if not wait_for(manager.__aexit__(type(error), error, error.__traceback__)):
            raise
    else:
        wait_for(manager.__aexit__(None, None, None))


def blocking(value):
    """Converts anything that the async client returns to its blocking equivalent."""
    if type(value).__name__.startswith("Async"):
        return getattr(value, "wrapper", None) or Blocking(value)
    if inspect.iscoroutine(value):
        return blocking(wait_for(value))
    if inspect.isasyncgen(value):
        return iterate(value)
    if hasattr(value, "__aenter__"):
        return enter(value)
    if inspect.ismethod(value) and value.__name__ in ("work", "answer"):
        return lambda handler, **options: wait_for(value(functools.partial(asyncio.to_thread, handler), **options))
    if inspect.ismethod(value):
        return lambda *arguments, **options: blocking(value(*arguments, **options))
    return value


class Blocking:
    def __init__(self, target) -> None:
        vars(self)["target"] = target

    def __getattr__(self, name: str):
        return blocking(getattr(self.target, name))

    def __setattr__(self, name: str, value) -> None:
        setattr(self.target, name, value)


class BlockingHub(Blocking):
    def __init__(self, *arguments, **options) -> None:
        super().__init__(moaiflow.AsyncHub(*arguments, **options))
        vars(self)["exchange"] = self.target._exchange
        self.target.wrapper = self
        if type(self)._exchange is not BlockingHub._exchange:
            self._exchange = self._exchange

    def close(self) -> None:
        """Unlike an AsyncHub, a Hub can be used after `close`."""
        wait_for(self.target.close())
        self.target.__setstate__({})

    def _exchange(self, *arguments):
        return wait_for(self.exchange(*arguments))

    def __setattr__(self, name: str, value) -> None:
        # Tests replace `_exchange` with blocking code, to lose responses or to act between two requests.
        is_hook = name == "_exchange"
        super().__setattr__(name, functools.partial(asyncio.to_thread, value) if is_hook else value)

    def __delattr__(self, name: str) -> None:
        delattr(self.target, name)


def cases(suite):
    for test in suite:
        yield from cases(test) if isinstance(test, unittest.TestSuite) else [test]


def main(module: str, *excluded: str) -> None:
    LOOP.set_default_executor(concurrent.futures.ThreadPoolExecutor(64))
    threading.Thread(target=LOOP.run_forever, daemon=True).start()
    moaiflow.Hub = real_hub.Hub = BlockingHub
    wait = moaiflow.EditOutcome.wait
    moaiflow.EditOutcome.wait = lambda outcome, timeout=None: wait_for(wait(outcome, timeout))
    tests = list(cases(unittest.defaultTestLoader.loadTestsFromName(module)))
    unknown = [name for name in excluded if not any(name in test.id().split(".") for test in tests)]
    assert not unknown, f"{module} has no tests named {unknown}"
    selected = [test for test in tests if not set(excluded) & set(test.id().split("."))]
    sys.exit(not unittest.TextTestRunner(verbosity=2).run(unittest.TestSuite(selected)).wasSuccessful())


if __name__ == "__main__":
    main(*sys.argv[1:])
