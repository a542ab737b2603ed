"""Derives from the ids of the nodes what the writers meant together."""

import itertools
import math
from collections.abc import Iterator, Sequence
from enum import IntEnum
from typing import TypeVar

from .orders import acceptable_orders, reordered
from .tree import Index, Node, Place, Scalar

MOST_RESULTS = 100

Value = TypeVar("Value")


class Agreement(IntEnum):
    COMPATIBLE = 0
    # A result and a refusal are both right, as for a move against a removal.
    DEBATABLE = 1
    CONTRADICTORY = 2


class Intent:
    def __init__(self, base: Node, writes: Sequence[Node]) -> None:
        self.agreement = Agreement.COMPATIBLE
        # Whether two writers added the same key, and whether two made the same change, move or removal.
        self.has_equal_additions = False
        self.has_equal_edits = False
        self._root = base.id
        self._base = Index(base)
        self._writes = [Index(write) for write in writes]
        self._nodes = {id: node for index in (self._base, *self._writes) for id, node in index.nodes.items()}
        self._removed = {id for id in self._base.nodes if any(id not in write.nodes for write in self._writes)}
        self._fields: dict[str, dict[str, Scalar]] = {}
        self._members: dict[Place, list[str]] = {
            Place(id, slot): [] for id, node in self._nodes.items() for slot in node.children
        }
        self._check_reorderings()
        for id in self._nodes:
            holders = [write for write in self._writes if id in write.nodes]
            if id in self._removed:
                self._check_removal(id, holders)
            else:
                self._keep(id, holders)
        self._orders = {place: self._orders_of(place) for place in self._members if place.parent not in self._removed}

    @property
    def has_too_many_results(self) -> bool:
        return math.prod(map(len, self._orders.values())) > MOST_RESULTS

    def results(self) -> Iterator[Node]:
        """Yields each tree that the writers would accept. The trees differ only in the order of siblings."""
        if self.agreement is not Agreement.CONTRADICTORY:
            for orders in itertools.product(*self._orders.values()):
                yield self._build(self._root, dict(zip(self._orders, orders, strict=True)))

    def _note(self, agreement: Agreement) -> None:
        self.agreement = max(self.agreement, agreement)

    def _check_reorderings(self) -> None:
        for place, before in self._base.lists.items():
            moves = [moved for write in self._writes if (moved := reordered(before, write.lists.get(place, [])))]
            departed = {id for id in before if any(write.places.get(id) != place for write in self._writes)}
            if len(moves) > 1 or any(moved & departed for moved in moves):
                self._note(Agreement.DEBATABLE)

    def _check_removal(self, id: str, holders: list[Index]) -> None:
        self.has_equal_edits |= len(self._writes) - len(holders) > 1
        for write in holders:
            if write.nodes[id].fields != self._base.nodes[id].fields:
                self._note(Agreement.CONTRADICTORY)
            if write.places[id] != self._base.places[id]:
                self._note(Agreement.DEBATABLE)

    def _keep(self, id: str, holders: list[Index]) -> None:
        original = self._base.nodes[id].fields if id in self._base.nodes else {}
        if not original and len(holders) > 1:
            self.has_equal_additions = True
            self._note(Agreement.DEBATABLE)
        self._fields[id] = {
            field: self._choose(original.get(field), [write.nodes[id].fields[field] for write in holders])
            for field in self._nodes[id].fields
        }
        if id != self._root:
            place = self._choose(self._base.places.get(id), [write.places[id] for write in holders])
            self._members[place].append(id)
            if place.parent in self._removed:
                self._note(Agreement.CONTRADICTORY)

    def _choose(self, original: Value | None, values: list[Value]) -> Value:
        changed = [value for value in values if value != original]
        if any(value != changed[0] for value in changed):
            self._note(Agreement.CONTRADICTORY)
        elif len(changed) > 1:
            self.has_equal_edits = True
            # Two equal numbers may be two increments, and two equal transfers may be two claims of one item.
            if not isinstance(changed[0], str):
                self._note(Agreement.DEBATABLE)
        return (changed or values)[0]

    def _orders_of(self, place: Place) -> list[list[str]]:
        lists = [write.lists.get(place, []) for write in self._writes]
        orders = acceptable_orders(self._members[place], self._base.lists.get(place, []), lists)
        return list(itertools.islice(orders, MOST_RESULTS + 1))

    def _build(self, id: str, orders: dict[Place, list[str]]) -> Node:
        kind = self._nodes[id].kind
        children = {slot: [self._build(child, orders) for child in orders[Place(id, slot)]] for slot in kind.slots}
        return Node(id, kind, self._fields[id], children)
