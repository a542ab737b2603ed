"""A Swift program with stored copies is killed, restored from backups, and given new tokens."""

import contextlib
import json
import os
import random
import re
import shutil
import sqlite3
import subprocess
import threading
import time
from pathlib import Path

import pytest
from real_hub import RealHub, free_ports

SAMPLE = Path(__file__).resolve().parents[1] / "Released" / "copy-stores" / "swift"


@pytest.fixture
def hub():
    with contextlib.closing(RealHub()) as running:
        yield running


@pytest.fixture
def store(tmp_path):
    (tmp_path / "token").write_text("")
    return tmp_path / "store"


@contextlib.contextmanager
def writer(store, hub=None):
    """Runs the program, and kills it at the end. Without a hub, it is offline."""
    url = hub.url if hub else f"http://127.0.0.1:{free_ports(1)[0]}"
    command = [os.environ["SCENARIO_SWIFT_DRIVER"], "stored", url, str(store)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        timeout = threading.Timer(120, process.kill)
        timeout.start()
        try:
            yield process
        finally:
            timeout.cancel()
            process.kill()


def ask(process, *commands):
    """Returns the response to the first command."""
    print(*commands, sep="\n", file=process.stdin, flush=True)
    return process.stdout.readline().strip()


@pytest.mark.parametrize("seed", [1, 2, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(3, 13))])
def test_each_stored_edit_counts_once(hub, store, seed):
    dice = random.Random(seed)
    # The marks that the store has, and those that the hub certainly has.
    saved = set()
    flushed = set()
    backups = []
    for first in range(0, 30, 3):
        is_online = dice.random() < 0.6
        with writer(store, hub if is_online else None) as process:
            assert saved <= set(json.loads(ask(process, "show"))["marks"])
            if is_online and dice.random() < 0.3:
                assert ask(process, "flush") == "flush"
                flushed |= saved
            saved.add(ask(process, *range(first, first + 3)))
            # The pause only chooses the moment of the kill.
            time.sleep(dice.random() ** 3 / 10)
            process.kill()
            saved.update(process.stdout.read().split())
        backups.append((shutil.copytree(store, store.with_name(f"backup-{first}")), set(saved)))
        if dice.random() < 0.3:
            backup, marks = dice.choice(backups)
            shutil.rmtree(store)
            shutil.copytree(backup, store)
            saved = set(marks)
    with writer(store, hub) as process:
        assert ask(process, "flush") == "flush"
        shown = json.loads(ask(process, "show"))
    state = hub.client.swarm().state
    assert state.value("notes") == shown
    assert shown["total"] == len(shown["marks"])
    count = state.value("count")
    counted = [str(mark) for mark in range(31) for _ in range(count >> 2 * mark & 3)]
    for marks in shown["marks"], re.findall(r"<(\d+)>", shown["text"]), counted:
        assert len(marks) == len(set(marks))
        assert saved | flushed <= set(marks), shown


def test_copies_continue_with_a_new_token(hub, store):
    admin = hub.admin()
    token = admin.create_token("agent", agent="writer")
    store.with_name("token").write_text(token["token"])
    with writer(store, hub) as process:
        for mark in "012":
            assert [ask(process, mark), ask(process, "flush")] == [mark, "flush"]
            old = token
            token = admin.create_token("agent", agent="writer")
            store.with_name("token").write_text(token["token"])
            admin.revoke_token(old["id"])
    assert admin.swarm().state.value("notes")["text"] == "<0><1><2>"


def test_a_second_process_cannot_open_the_store(store):
    with writer(store) as first:
        assert ask(first, 0) == "0"
        with writer(store) as second:
            assert "is in use by" in second.stdout.read()


def test_a_damaged_store_keeps_its_readable_edits(store):
    with writer(store) as process:
        assert [ask(process, mark) for mark in "012"] == list("012")
    with contextlib.closing(sqlite3.connect(store / "notes" / "replica.sqlite")) as database, database:
        database.execute("UPDATE record SET checksum = 0 WHERE id = (SELECT max(id) FROM record)")
    with writer(store) as process:
        assert "open it again" in process.stdout.read()
    with writer(store) as process:
        assert json.loads(ask(process, "show"))["text"] == "<0><1>"


def test_the_sample_of_format_1_has_its_edits(store):
    shutil.copytree(SAMPLE, store)
    with writer(store) as process:
        assert json.loads(ask(process, "show")) == {"marks": ["0", "1", "2"], "text": "<0><1><2>", "total": 3}
        process.stdin.close()
        assert process.wait() == 0
