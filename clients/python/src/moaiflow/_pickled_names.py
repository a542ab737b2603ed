"""Lets `pickle` load the values of 0.7.0 and earlier, which name private modules that have moved."""

from __future__ import annotations

import functools
import importlib
import sys
import types

# The modules with a class that can be part of a client, a write or an error.
_MOVED_MODULES = {
    "_blobs": "_records.blobs",
    "_consistency": "_http.consistency",
    "_documents": "_documents.writes",
    "_endpoint": "_http.endpoint",
    "_errors": "_core.errors",
    "_folder": "_http.folder",
    "_numeric_strings": "_core.numeric_strings",
    "_printable": "_core.printable",
    "_token_source": "_http.token_source",
    "_typed_writes": "_typed.typed_writes",
}


def _moved_attribute(module: str, name: str) -> object:
    # Tools such as `inspect` ask every loaded module for names like `__file__`.
    if name.startswith("__"):
        raise AttributeError(name)
    return getattr(importlib.import_module(module), name)


def _forward_moved_modules(package: str) -> None:
    for old, new in _MOVED_MODULES.items():
        module = sys.modules.setdefault(f"{package}.{old}", types.ModuleType(f"{package}.{old}"))
        vars(module)["__getattr__"] = functools.partial(_moved_attribute, f"{package}.{new}")
