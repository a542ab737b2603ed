"""Each part of the package imports only the parts below it."""

import ast
from pathlib import Path

import pytest

PACKAGE = Path(__file__).resolve().parents[1] / "src/moaiflow"
# From the bottom to the top. The two clients and the adapters are above all of these.
LAYERS = [
    "types", "_core", "_http", "_diffs", "_typed", "_documents", "_copies", "_transactions", "_workers", "_records"]


def direct_imports(path):
    """The modules of the package that a module imports, including those for type checkers and those in functions."""
    for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
        if isinstance(node, ast.ImportFrom) and node.level:
            source = path.parents[node.level - 1].joinpath(*(node.module or "").split("."))
            modules = [source / alias.name for alias in node.names] if source.is_dir() else [source]
            yield from (module.with_suffix(".py") for module in modules)


def all_imports(path, found):
    if path not in found:
        found.add(path)
        for module in direct_imports(path):
            all_imports(module, found)
    return found


def part_of(path):
    return path.relative_to(PACKAGE).parts[0].removesuffix(".py")


@pytest.mark.parametrize("layer", LAYERS[1:])
def test_a_layer_imports_nothing_above_it(layer):
    allowed = LAYERS[:LAYERS.index(layer) + 1]
    modules = sorted((PACKAGE / layer).glob("*.py"))
    assert len(modules) > 1
    assert [
        f"{path.name} imports {module.relative_to(PACKAGE)}"
        for path in modules for module in direct_imports(path) if part_of(module) not in allowed] == []


def test_each_private_module_is_in_a_layer_or_a_client():
    parts = {part_of(path) for path in PACKAGE.rglob("*.py")}
    others = {"__init__", "_async", "_sync", "_files"}
    assert {part for part in parts if part.startswith("_")} - others == set(LAYERS[1:])


@pytest.mark.parametrize("client", ["_async", "_sync"])
def test_the_runtime_imports_only_its_transport_and_nothing_about_copies(client):
    modules = all_imports(PACKAGE / client / "concurrency.py", set())
    assert {path.stem for path in modules if part_of(path) == client} == {"concurrency", "transport"}
    assert [path.name for path in modules if part_of(path) == "_copies"] == []
