"""The cost of small edits: on disk, as the document and its history grow, and from an old base."""

import asyncio
import contextlib
import itertools
import sqlite3
from statistics import median

from .hub import Hub
from .report import Options, Report, ms
from .samples import KINDS, Editor

STYLES = {False: "edits", True: "whole values"}


async def stored_bytes(hub: Hub, revision: int) -> int:
    """Restarts the hub, and returns the folder's size in between. That must include a checkpoint at the revision."""
    hub.stop()
    size = sum(file.stat().st_size for file in hub.folder.rglob("*") if file.is_file())
    with contextlib.closing(sqlite3.connect(hub.folder / "swarms.sqlite")) as database:
        assert database.execute("SELECT max(revision) FROM checkpoint").fetchone()[0] >= revision
    await hub.start()
    return size


async def disk(hub: Hub, options: Options, report: Report) -> None:
    """A hub saves a checkpoint every 4,000 entries. Here it saves one after 1,000, which overstates their share."""
    edits = options.count(1_000)
    report.table(f"Disk growth over {edits:,} small edits of 100 kB and a checkpoint (target: 2,000 B)", "per edit")
    for kind, is_whole in itertools.product(KINDS, STYLES):
        # In a used database, an edit could fill pages that an earlier measurement has freed.
        own = Hub(hub.program, hub.folder / f"{kind}-{is_whole}")
        try:
            await own.start()
            editor = Editor("document", kind, 100_000)
            revision = (await editor.create(own.client))["revision"]
            before = await stored_bytes(own, revision)
            await editor.edit(own.client, edits, is_whole)
            each = (await stored_bytes(own, revision + edits) - before) / edits
            await editor.verify(own.client)
        finally:
            own.kill()
        report.row(f"{KINDS[kind]}, {STYLES[is_whole]}", f"{each:,.0f} B", met=each <= 2_000)


async def session(hub: Hub, name: str, kind: str, size: int, edits: int, is_whole: bool) -> dict[str, float]:
    """Edits a document in a new hub, so that no other key's entries count. Returns seconds by operation."""
    own = Hub(hub.program, hub.folder / name)
    try:
        await own.start()
        editor = Editor("document", kind, size)
        await editor.create(own.client)
        await editor.edit(own.client, 10, is_whole)
        seconds = {STYLES[is_whole]: await editor.edit(own.client, edits, is_whole)}
        await editor.verify(own.client)
        # The journal has the same patches after whole values.
        for query in () if is_whole else ("history?as=patch&limit=20", "history?limit=20", "explain?path="):
            seconds[query] = median([(await own.client.read(editor.key, f"/{query}")).seconds for _ in range(3)])
        return seconds
    finally:
        own.kill()


async def scaling(hub: Hub, options: Options, report: Report) -> None:
    """A linear cost gives a ratio of about 10, so a ratio counts as missed only above 11."""
    edits = options.count(100)
    report.table(
        f"Scaling from {edits:,} edits of 50 kB (target: 10 times, with a tenth for noise)",
        *("time", "10x edits", "ratio", "10x size", "ratio"),
    )
    for kind, is_whole in itertools.product(KINDS, STYLES):
        usual, longer, larger = [
            await session(hub, f"{kind}-{is_whole}-{size}-{count}", kind, size, count, is_whole)
            for size, count in ((50_000, edits), (50_000, 10 * edits), (500_000, edits))
        ]
        for name, time in usual.items():
            cells = [cell for other in (longer, larger) for cell in (ms(other[name]), f"{other[name] / time:.1f}")]
            report.row(f"{KINDS[kind]}, {name}", ms(time), *cells, met=max(longer[name], larger[name]) <= 11 * time)


async def add_entries(hub: Hub, count: int) -> None:
    async def add(key: str, share: int) -> None:
        client = await hub.connect()
        for _ in range(share):
            await client.write(key, key, edits=[{"op": "increment", "path": "/count"}])
        client.writer.close()

    await asyncio.gather(*(add(f"other{n}", len(range(n, count, 16))) for n in range(16)))


async def merge_after_restart(hub: Hub, key: str, base: str, value: object) -> float:
    """Only the key's current value is in the hub's cache. The merge changes a part that no `Editor` changes."""
    hub.stop()
    await hub.start()
    await add_entries(hub, 16)
    await hub.client.read(key)
    mark = f"Changed after revision {(await hub.client.read('other0'))['revision']}"
    written = {**value, mark: True} if isinstance(value, dict) else f"{mark}\n{value}"
    before = (await hub.client.read(key))["value"]
    seconds = (await hub.client.write(key, "bob", merge=written, base=base)).seconds
    after = (await hub.client.read(key))["value"]
    kept = after.replace(f"{mark}\n", "") if isinstance(after, str) else {n: after[n] for n in after if n != mark}
    if mark not in after or kept != before:
        raise SystemExit(f"error: a merge into {key} lost an edit")
    return seconds


async def old_base(hub: Hub, options: Options, report: Report) -> None:
    """A replay runs up to the base, so the swarm gets as many entries before the base as after it."""
    entries = options.count(10_000)
    await add_entries(hub, entries)
    shares = (10, entries // 10)
    editors = [(Editor(f"{kind}{n}", kind, 100_000), kind, share) for kind in KINDS for n, share in enumerate(shares)]
    olds = []
    for editor, _, _ in editors:
        await editor.create(hub.client)
        olds.append(await hub.client.read(editor.key))
    for editor, _, share in editors:
        await editor.edit(hub.client, share)
    await add_entries(hub, entries - len(KINDS) * sum(shares))
    report.table(
        f"Merge of 100 kB after a restart, from a base {entries:,} entries old (target: no replay)",
        *("fresh base", "old base", "read ?at=old"),
    )
    for (editor, kind, share), old in zip(editors, olds, strict=True):
        rounds = []
        for _ in range(options.count(3)):
            new = await hub.client.read(editor.key)
            fresh = await merge_after_restart(hub, editor.key, new["base"], new["value"])
            stale = await merge_after_restart(hub, editor.key, old["base"], old["value"])
            hub.stop()
            await hub.start()
            await hub.client.read(editor.key)
            past = await hub.client.read(editor.key, f"?at={old['revision']}")
            assert past["value"] == old["value"]
            rounds.append((fresh, stale, past.seconds))
        fresh, stale, replay = (median(column) for column in zip(*rounds, strict=True))
        # Undoing many of the key's own patches may rightly take longer than a replay.
        met = share != shares[0] or stale - fresh < replay / 2
        report.row(f"{KINDS[kind]}, {share:,} of the entries edit it", ms(fresh), ms(stale), ms(replay), met=met)
