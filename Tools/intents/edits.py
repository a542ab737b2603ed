"""Generates a base tree, and the edits of its writers."""

import itertools
import random
from collections.abc import Iterator, Sequence

from .tree import Index, Kind, Node, Operation, Place, Scalar, Slot

MOST_OPERATIONS = 3
WEIGHTS = {
    Operation.ADD: 6,
    Operation.CHANGE: 6,
    Operation.REMOVE: 3,
    Operation.REORDER: 2,
    Operation.TRANSFER: 2,
    Operation.RENAME: 1,
}
# The share of new nodes that have a field's most common value, and of insertions that go to the end of their list.
COMMON_SHARE = 0.6
APPEND_SHARE = 0.6
# The share of operations that go to one part of the document. Edits that are far apart are easy to merge.
FOCUS_SHARE = 0.7


class NodeFactory:
    """Makes the nodes of one case."""

    def __init__(self, chance: random.Random) -> None:
        self.chance = chance
        self.unused: dict[tuple[str, ...], Iterator[str]] = {}

    def root(self, kind: Kind) -> Node:
        return self.node(kind, "root", "")

    def child(self, slot: Slot, parent: str, siblings: Sequence[Node]) -> Node | None:
        """Returns None if the siblings already have the chosen key."""
        kind = self.chance.choice(slot.kinds)
        if not kind.is_key:
            name = self.unused_name(kind)
            return self.node(kind, f"{kind.label} {name}", name)
        name = self.chance.choice(kind.names)
        if any(sibling.fields["name"] == name for sibling in siblings):
            return None
        return self.node(kind, f"{parent}/{kind.label} {name}", name)

    def unused_name(self, kind: Kind) -> str:
        if kind.names not in self.unused:
            names = self.chance.sample(kind.names, len(kind.names))
            numbered = (f"{name}{number}" for number in itertools.count(2) for name in names)
            self.unused[kind.names] = itertools.chain(names, numbered)
        return next(self.unused[kind.names])

    def node(self, kind: Kind, id: str, name: str) -> Node:
        fields: dict[str, Scalar] = {"name": name}
        for field, values in kind.fields.items():
            fields[field] = values[0] if self.chance.random() < COMMON_SHARE else self.chance.choice(values)
        return Node(id, kind, fields, {label: self.children(slot, id) for label, slot in kind.slots.items()})

    def children(self, slot: Slot, parent: str) -> list[Node]:
        count = self.chance.randint(slot.least, slot.most)
        nodes: list[Node] = []
        while len(nodes) < count:
            if node := self.child(slot, parent, nodes):
                nodes.append(node)
        return nodes


class Writer:
    """Edits a copy of the base. Each operation returns whether it could be applied to the node.

    Operations apply only to nodes of the base. A removed or renamed node has no other edit at or below it, because the
    rendered version would not show which node it was.
    """

    def __init__(self, base: Node, factory: NodeFactory, focus: Node) -> None:
        self.root = base.copy()
        self.base = Index(base)
        self.current = Index(self.root)
        self.factory = factory
        self.chance = factory.chance
        self.focus = list(Index(focus).nodes)
        self.edited: set[str] = set()
        self.closed: set[str] = set()

    def write(self) -> Node:
        operations = {
            Operation.ADD: self.add,
            Operation.CHANGE: self.change,
            Operation.REMOVE: self.remove,
            Operation.REORDER: self.reorder,
            Operation.TRANSFER: self.transfer,
            Operation.RENAME: self.rename,
        }
        for _ in range(self.chance.randint(1, MOST_OPERATIONS)):
            (operation,) = self.chance.choices(list(WEIGHTS), list(WEIGHTS.values()))
            for node in self.candidates():
                if (operation is Operation.ADD or operation in node.kind.operations) and operations[operation](node):
                    self.edited.add(node.id)
                    self.current = Index(self.root)
                    break
        return self.root

    def candidates(self) -> list[Node]:
        ids = [id for id in self.base.nodes if id not in self.closed]
        self.chance.shuffle(ids)
        if self.chance.random() < FOCUS_SHARE:
            ids.sort(key=lambda id: id not in self.focus)
        return [self.current.nodes[id] for id in ids]

    def add(self, parent: Node) -> bool:
        if not parent.children:
            return False
        slot = self.chance.choice(list(parent.children))
        siblings = [*parent[slot], *self.base.nodes[parent.id][slot]]
        node = self.factory.child(parent.kind.slots[slot], parent.id, siblings)
        if node is None or Operation.ADD not in node.kind.operations:
            return False
        self.insert(node, parent[slot])
        return True

    def change(self, node: Node) -> bool:
        original = self.base.nodes[node.id].fields
        if not node.kind.fields or node.fields != original:
            return False
        field = self.chance.choice(list(node.kind.fields))
        node.fields[field] = self.chance.choice([each for each in node.kind.fields[field] if each != original[field]])
        return True

    def remove(self, node: Node) -> bool:
        if len(self.siblings(node)) < 2 or not self.close(node):
            return False
        self.siblings(node).remove(node)
        return True

    def reorder(self, node: Node) -> bool:
        siblings = self.siblings(node)
        positions = [position for position, sibling in enumerate(siblings) if sibling is not node]
        if not positions:
            return False
        siblings.remove(node)
        siblings.insert(self.chance.choice(positions), node)
        return True

    def transfer(self, node: Node) -> bool:
        destinations = [
            Place(parent.id, label)
            for parent in self.candidates()
            for label, slot in parent.kind.slots.items()
            if node.kind in slot.kinds and node not in parent[label]
        ]
        if not destinations or len(self.siblings(node)) < 2:
            return False
        self.siblings(node).remove(node)
        self.insert(node, self.current.nodes[destinations[0].parent][destinations[0].slot])
        self.edited.add(destinations[0].parent)
        return True

    def rename(self, node: Node) -> bool:
        is_recognizable = any(not each.kind.is_key for each, _ in node.descendants())
        if not is_recognizable or not self.close(node):
            return False
        node.fields["name"] = self.factory.unused_name(node.kind)
        return True

    def close(self, node: Node) -> bool:
        """Excludes an unedited subtree from later operations. Returns False if it has an edit."""
        ids = Index(self.base.nodes[node.id]).nodes.keys()
        if ids & self.edited:
            return False
        self.closed.update(ids)
        return True

    def siblings(self, node: Node) -> list[Node]:
        if node is self.root:
            return [node]
        parent, slot = self.current.places[node.id]
        return self.current.nodes[parent][slot]

    def insert(self, node: Node, siblings: list[Node]) -> None:
        is_appended = self.chance.random() < APPEND_SHARE
        siblings.insert(len(siblings) if is_appended else self.chance.randint(0, len(siblings)), node)


def resembles_rewording(base: Node, writes: Sequence[Node]) -> bool:
    """Returns whether a list both loses and gains a node. A reader cannot tell that from a change of the lost node."""
    indexes = [Index(write) for write in writes]
    for place, before in Index(base).lists.items():
        lists = [set(index.lists[place]) for index in indexes if place in index.lists]
        if any(set(before) - after for after in lists) and any(after - set(before) for after in lists):
            return True
    return False
