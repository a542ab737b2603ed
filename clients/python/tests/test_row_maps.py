"""The snapshots of a collection's rows, compared with plain dicts."""

import pickle
import random

from moaiflow._copies.row_maps import _RowMap
from moaiflow._core.frozen import _ABSENT


def test_each_version_keeps_the_items_that_it_had() -> None:
    dice = random.Random(1)
    versions = [(_RowMap({}), {})]
    for number in range(500):
        rows, expected = versions[-1]
        changes = {str(dice.randrange(200)): dice.choice([number, 0, _ABSENT]) for _ in range(dice.randrange(4))}
        expected = {key: item for key, item in (expected | changes).items() if item is not _ABSENT}
        versions.append((rows._updated(changes), expected))
    for rows, expected in versions:
        assert (list(rows.items()), len(rows)) == (sorted(expected.items()), len(expected))
        assert {str(key) for key in range(200) if str(key) in rows} == expected.keys()
        assert pickle.loads(pickle.dumps(rows)) == expected
