"""A swarm in which release 9dea53e0 stored values of 65 levels opens whole. deep_sample.py wrote the sample."""

import contextlib
import json
import os
import pathlib
import shutil
import subprocess

import pytest
from hub import serving
from moaiflow import Edit, Hub

PROGRAM = os.environ["MOAI_FLOW"]
SAMPLE = pathlib.Path(__file__).with_name("too-deep")
SHOWN = json.loads((SAMPLE / "shown.json").read_text())
DOCUMENTS = ("map", "register", "settled")


def run(data, *arguments):
    done = subprocess.run([PROGRAM, *arguments, "--data", str(data)], capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{arguments}: {done.stdout}{done.stderr}"


@contextlib.contextmanager
def state_of(data):
    with serving(PROGRAM, data) as url, contextlib.closing(Hub(url, patience=0)) as hub:
        yield hub.swarm().join("ann").state


@pytest.fixture(params=["killed", "stopped", "backup.sqlite"])
def data(request, tmp_path):
    source = SAMPLE / request.param
    if source.is_dir():
        shutil.copytree(source, tmp_path / "data")
    else:
        run(tmp_path / "data", "restore", str(source))
    return tmp_path / "data"


def test_the_swarm_opens_whole_and_the_deep_parts_can_be_removed(data):
    run(data, "check")
    with state_of(data) as state:
        assert {key: state.value(key) for key in SHOWN["values"]} == SHOWN["values"]
        assert [conflict["id"] for conflict in state.conflicts()] == SHOWN["conflicts"]
        for key in DOCUMENTS:
            state.edit(key, Edit.remove("/a"), base=state.read(key))
        state.remove_field("put", "f")
        state.delete("add")
    run(data, "check")
    with state_of(data) as state:
        for key in DOCUMENTS:
            assert state.value(key) == {name: part for name, part in SHOWN["values"][key].items() if name != "a"}
        assert (state.value("put"), state.read("add")) == ({}, None)


@pytest.mark.essential
def test_a_deep_document_can_be_edited_rewound_and_settled(data):
    with state_of(data) as state:
        for key, conflict in zip(("map", "register"), sorted(SHOWN["conflicts"]), strict=True):
            state.edit(key, Edit.append("/log", "new"))
            state.rewind(revision=state.edit(key, Edit.remove("/a"), base=state.read(key)).revision)
            assert state.value(key) == SHOWN["values"][key] | {"log": ["later", "new"]}
            state.settle(conflict, prefer="written")
            assert state.value(key, path="/a") == 1
    run(data, "check")


@pytest.mark.essential
def test_the_history_can_be_read_exported_and_imported(data, tmp_path):
    run(data, "log", "--limit", "1000")
    for key in SHOWN["values"]:
        run(data, "state", "history", key)
    run(data, "export", str(tmp_path / "default.jsonl"))
    run(tmp_path / "imported", "import", str(tmp_path / "default.jsonl"), "--swarm", "default")
    with state_of(tmp_path / "imported") as state:
        assert {key: state.value(key) for key in SHOWN["values"]} == SHOWN["values"]
