"""Documents as trees, and the declarations from which they are generated."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Flag, auto
from typing import Any, NamedTuple

# A text or a JSON value, as the hub stores it.
Version = Any
Scalar = str | int


class Operation(Flag):
    ADD = auto()
    REMOVE = auto()
    CHANGE = auto()
    REORDER = auto()
    TRANSFER = auto()
    RENAME = auto()


ITEM = Operation.ADD | Operation.REMOVE | Operation.CHANGE | Operation.REORDER | Operation.TRANSFER
PARENT = ITEM | Operation.RENAME
KEY = Operation.ADD | Operation.REMOVE | Operation.CHANGE


@dataclass(frozen=True, eq=False)
class Slot:
    """A list of children, with the range of its initial length."""

    kinds: Sequence["Kind"]
    least: int
    most: int


@dataclass(frozen=True, eq=False)
class Kind:
    label: str
    names: tuple[str, ...] = ("",)
    # The values of each field. The first value is the most common one.
    fields: Mapping[str, Sequence[Scalar]] = field(default_factory=dict)
    slots: Mapping[str, Slot] = field(default_factory=dict)
    operations: Operation = ITEM
    # A key's name is unique only among its siblings, so two writers can add the same key. Other names never repeat.
    is_key: bool = False
    # Slots whose children are rendered as one sequence. A text does not show where one of them ends.
    adjoining: tuple[str, ...] = ()


class Place(NamedTuple):
    parent: str
    slot: str


@dataclass(eq=False)
class Node:
    id: str
    kind: Kind
    # The fields of the kind, and "name".
    fields: dict[str, Scalar]
    children: dict[str, list["Node"]]

    def __getitem__(self, slot: str) -> list["Node"]:
        return self.children[slot]

    def fill(self, template: str) -> str:
        return template.format_map(self.fields)

    def copy(self) -> "Node":
        children = {slot: [child.copy() for child in nodes] for slot, nodes in self.children.items()}
        return Node(self.id, self.kind, dict(self.fields), children)

    def joined(self) -> "Node":
        """Returns a copy in which the first of a kind's adjoining slots has the children of all of them."""
        children = {slot: [child.joined() for child in nodes] for slot, nodes in self.children.items()}
        for slot in self.kind.adjoining[1:]:
            children[self.kind.adjoining[0]] += children[slot]
            children[slot] = []
        return Node(self.id, self.kind, dict(self.fields), children)

    def descendants(self) -> Iterator[tuple["Node", Place]]:
        for slot, nodes in self.children.items():
            for child in nodes:
                yield child, Place(self.id, slot)
                yield from child.descendants()


class Index:
    """A snapshot of a tree's structure, by id."""

    def __init__(self, root: Node) -> None:
        self.nodes = {root.id: root} | {node.id: node for node, _ in root.descendants()}
        self.places = {node.id: place for node, place in root.descendants()}
        self.lists = {
            Place(node.id, slot): [child.id for child in children]
            for node in self.nodes.values()
            for slot, children in node.children.items()
        }


@dataclass(frozen=True)
class Shape:
    name: str
    extension: str | None
    root: Kind
    render: Callable[[Node], Version]
    # Returns equal results for versions that mean the same. Raises `Malformed`.
    read: Callable[[Version], object]
