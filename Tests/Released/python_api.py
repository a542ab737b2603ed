"""Prints a program that uses each public declaration of the Python client, with one independent statement on each line.

usage: python_api.py FOLDER      the folder that has the package `moaiflow`, or the single file

`make released-names` adds these lines to python-api.txt, and test_declarations.py checks their types against the
current client. A type's name then means the current type, whose own lines check its members.

The list lacks the lines that the changelog's breaks of 0.4.0 and earlier have made invalid.
"""

from __future__ import annotations

import ast
import contextlib
import dataclasses
import importlib
import inspect
import itertools
import pkgutil
import re
import sys
import textwrap
import types
import typing
from collections.abc import Iterator
from typing import Any
from unittest import mock

ANY = "typing.Any"
PROTOCOL_METHODS = {"__enter__", "__aenter__", "__iter__", "__aiter__", "__next__", "__anext__", "__call__", "__len__"}
# The types of other packages, such as LangGraph's, count as Any.
KNOWN_MODULES = {"builtins", "collections.abc", "contextlib", "datetime", "decimal", "os", "pathlib", "threading"}


def is_own(value: object) -> bool:
    return getattr(value, "__module__", "").partition(".")[0] == "moaiflow"


def public_names() -> Iterator[tuple[str, Any]]:
    package = importlib.import_module("moaiflow")
    inner = pkgutil.iter_modules(getattr(package, "__path__", []), "moaiflow.")
    for module in [package, *(importlib.import_module(each.name) for each in inner if "._" not in each.name)]:
        defined = [
            name for name, value in vars(module).items() if not name.startswith("_")
            and (getattr(value, "__module__", None) == module.__name__ or typing.get_origin(value) is typing.Literal)]
        for name in getattr(module, "__all__", defined):
            yield f"{module.__name__}.{name}", getattr(module, name)


class Program:
    def __init__(self) -> None:
        self._public = dict(public_names())
        self._classes = {value: name for name, value in reversed(self._public.items()) if isinstance(value, type)}
        self._built: set[str] = set()
        # These also resolve the names that a module imports only for type checkers.
        self._short_names = {name.rpartition(".")[2]: value for name, value in reversed(self._public.items())}

    def lines(self) -> Iterator[str]:
        for name, value in self._public.items():
            yield f"print({name})"
            if typing.is_typeddict(value):
                yield from self._dict_lines(self._classes[value], value)
            elif isinstance(value, type) and is_own(value):
                yield from self._class_lines(name, value)
            elif inspect.isfunction(value):
                yield from self._calls(name, value)
            elif typing.get_origin(value):
                yield f"def _(it: {self._spelled(value)}) -> {name}: return it"

    def _dict_lines(self, name: str, cls: Any) -> Iterator[str]:
        fields = typing.get_type_hints(cls)
        for field, hint in fields.items():
            spelled = self._spelled(hint)
            result = widened(spelled)
            yield f"def _(it: {name}, new: {spelled}) -> {result}: old = it[{field!r}]; it[{field!r}] = new; return old"

    def _literals(self, spelled: str) -> Iterator[str]:
        """Builds the dicts that a parameter's type contains. Only a dict that no call takes may gain required keys."""
        for name in re.findall(r"moaiflow[\w.]+", spelled):
            if name not in self._built and typing.is_typeddict(cls := self._public[name]):
                self._built.add(name)
                required = ", ".join(f"{field!r}: it" for field in sorted(cls.__required_keys__))
                yield f"def _(it: {ANY}) -> {name}: return {{{required}}}"
                yield from self._literals(self._spelled(list(typing.get_type_hints(cls).values())))

    def _class_lines(self, name: str, cls: Any) -> Iterator[str]:
        receiver = f"it: {name}"
        for base in cls.__mro__[1:-1]:
            if (spelled := self._spelled(base)) != ANY:
                yield f"def _({receiver}) -> {spelled}: return it"
        if is_own(cls.__init__):
            yield from self._calls(name, cls.__init__, result=name, skipped=1)
        bases = list(filter(is_own, reversed(cls.__mro__)))
        attributes = {field: spelled for base in bases for field, spelled in self._attributes(base)}
        for member, value in {member: value for base in bases for member, value in vars(base).items()}.items():
            if member.startswith("_") and member not in PROTOCOL_METHODS:
                continue
            if isinstance(value, (staticmethod, classmethod)):
                yield from self._calls(f"{name}.{member}", value.__func__, skipped=isinstance(value, classmethod))
            elif inspect.isfunction(value):
                yield from self._calls(f"it.{member}", value, receiver=receiver, skipped=1)
            elif isinstance(value, property):
                attributes[member] = self._annotation(value.fget.__annotations__.get("return", Any), value.fget)
            else:
                attributes.setdefault(member, ANY)
        for field, spelled in attributes.items():
            if not field.startswith("_"):
                yield f"def _({receiver}) -> {widened(spelled)}: return it.{field}"

    def _attributes(self, cls: Any) -> Iterator[tuple[str, str]]:
        if inspect.isfunction(initializer := vars(cls).get("__init__")) and not dataclasses.is_dataclass(cls):
            for node in ast.walk(ast.parse(textwrap.dedent(inspect.getsource(initializer)))):
                match node:
                    case ast.AnnAssign(ast.Attribute(ast.Name("self"), field), annotation):
                        yield field, self._annotation(ast.unparse(annotation), cls)
                    case ast.Assign([ast.Attribute(ast.Name("self"), field)]):
                        yield field, ANY
        for field, hint in inspect.get_annotations(cls).items():
            yield field, self._annotation(hint, cls)

    def _calls(self, callee: str, function: Any, receiver: str = "", result: str = "", skipped: int = 0) -> set[str]:
        """Calls it with its required arguments, with all arguments by position, and with all arguments by name."""
        lines = set()
        for overload in vars(typing)["get_overloads"](function) or [function]:
            parameters = list(inspect.signature(overload).parameters.values())[skipped:]
            leading = list(itertools.takewhile(lambda each: not each.name.startswith("_"), parameters))
            parameters = [each for each in parameters if not each.name.startswith("_")]
            required = [each for each in parameters if each.default is each.empty]
            positional = [each for each in leading if each.kind is not each.KEYWORD_ONLY or each in required]
            can_name = all(each.kind is not each.VAR_POSITIONAL for each in parameters)
            returned = result or self._result(overload)
            start, wait = ("async def", "await ") if inspect.iscoroutinefunction(overload) else ("def", "")
            # A function that returned nothing may gain a result.
            verb = "" if returned == "None" else "return "
            for chosen, by_name in [(required, False), (positional, False), (parameters, can_name)]:
                declared = ", ".join(filter(None, [receiver, *(self._parameter(each, overload) for each in chosen)]))
                passed = ", ".join(argument(each, by_name) for each in chosen)
                lines.add(f"{start} _({declared}) -> {returned}: {verb}{wait}{callee}({passed})")
                lines.update(() if result else self._literals(declared))
        return lines

    def _parameter(self, parameter: inspect.Parameter, function: object) -> str:
        stars = {"VAR_POSITIONAL": "*", "VAR_KEYWORD": "**"}.get(parameter.kind.name, "")
        return f"{stars}{parameter.name}: {self._annotation(parameter.annotation, function)}"

    def _result(self, function: Any) -> str:
        spelled = self._annotation(function.__annotations__.get("return", Any), function)
        if function.__code__.co_filename != contextlib.__file__:
            return spelled
        manager = "AsyncContextManager" if inspect.isasyncgenfunction(function.__wrapped__) else "ContextManager"
        return f"contextlib.Abstract{manager}[{spelled.partition('[')[2]}"

    def _annotation(self, annotation: object, owner: object) -> str:
        holder = types.SimpleNamespace(__annotations__={"it": annotation})
        modules = [sys.modules[owner.__module__]]
        # The package gives its classes its own name as their module.
        modules += (module for name, module in sorted(sys.modules.items()) if name.startswith("moaiflow._"))
        for module in modules:
            with contextlib.suppress(NameError):
                return self._spelled(typing.get_type_hints(holder, self._short_names | vars(module))["it"])
        return ANY

    def _spelled(self, hint: Any) -> str:
        origin = typing.get_origin(hint)
        arguments = typing.get_args(hint)
        if hint is None or hint is type(None):
            return "None"
        if hint is ...:
            return "..."
        if isinstance(hint, list):
            return f"[{', '.join(map(self._spelled, hint))}]"
        if origin is typing.Literal:
            return f"typing.Literal{sorted(arguments)}"
        if origin in (typing.Union, types.UnionType):
            return " | ".join(sorted(set(map(self._spelled, arguments))))
        if origin and origin is not hint:
            generic = self._spelled(origin)
            return ANY if generic == ANY else generic + self._spelled(list(arguments))
        if isinstance(hint, type) and hint.__module__ in KNOWN_MODULES:
            return f"{hint.__module__}.{hint.__name__}".removeprefix("builtins.").removeprefix("collections.")
        return self._classes.get(hint, ANY)


def widened(spelled: str) -> str:
    """A release can add values to a field of fixed strings."""
    return "object" if "Literal" in spelled else spelled


def argument(parameter: inspect.Parameter, by_name: bool) -> str:
    name = parameter.name
    forms = {"VAR_POSITIONAL": f"*{name}", "VAR_KEYWORD": f"**{name}", "POSITIONAL_ONLY": name}
    is_named = by_name or parameter.kind is parameter.KEYWORD_ONLY
    return forms.get(parameter.kind.name, f"{name}={name}" if is_named else name)


if __name__ == "__main__":
    if len(sys.argv) != 2 or not hasattr(typing, "get_overloads"):
        sys.exit("usage: python_api.py FOLDER, with Python 3.11 or later")
    # It bundles a large binary, and only its names are needed.
    sys.modules["claude_agent_sdk"] = mock.Mock()
    sys.path.insert(0, sys.argv[1])
    print(*sorted(set(Program().lines())), sep="\n")
