"""The current Python client loads what a released one has pickled, although its private modules have moved."""

import pickle
import subprocess
import sys

import moaiflow
import pytest
from moaiflow import DocumentWrite, Edit, EditRejected
from real_hub import RealHub
from releases import extract

PROGRAM = """
import dataclasses, decimal, pickle, sys, moaiflow
from moaiflow import DocumentWrite, Edit, Hub, HubError
from moaiflow._blobs import StorageError
from moaiflow._errors import _EditTooLarge
assert moaiflow.__file__.startswith(sys.argv[2])

import pydantic
class Order(pydantic.BaseModel):
    total: decimal.Decimal

ann = Hub(sys.argv[1]).swarm().join("ann")
ann.state.merge("order", {"total": "1.50", "note": "kept"})
reading = ann.state.read("order")
try:
    ann.state.increment("order", 1)
except HubError as error:
    refusal = error
sys.stdout.buffer.write(pickle.dumps({
    "member": ann, "reading": reading, "refusal": refusal, "builder": Edit.set,
    "write": DocumentWrite.merge("order", Order(total="2.50"), base=reading),
    "storage_error": StorageError("lost"),
    "classes": [_EditTooLarge, DocumentWrite],
}))
"""


@pytest.fixture
def hub():
    hub = RealHub()
    yield hub
    hub.close()


def test_the_values_of_0_7_0_load_and_work(hub, tmp_path):
    package = extract("de6dcbf1", tmp_path, "clients/python/src")
    command = [sys.executable, "-B", "-c", PROGRAM, f"http://127.0.0.1:{hub.port}", package]
    values = pickle.loads(subprocess.run(command, cwd=package, stdout=subprocess.PIPE, check=True).stdout)

    assert isinstance(values["reading"], moaiflow.Reading) and values["reading"].value["total"] == "1.50"
    assert isinstance(values["refusal"], moaiflow.HubError) and values["refusal"].code == "type_mismatch"
    assert values["builder"] is Edit.set
    assert str(values["storage_error"]) == "lost"
    assert issubclass(values["classes"][0], EditRejected) and values["classes"][1] is DocumentWrite
    values["member"].state.batch([values["write"]])
    assert values["member"].state.value("order") == {"total": "2.50", "note": "kept"}
