"""`Hub.open` finds or starts the hub of a folder."""

import asyncio
import contextlib
import json
import os
import pickle
import shutil
import signal
import socket
import subprocess
import sys

import pytest
from impostor import answer, impostor
from moaiflow import AsyncHub, Hub, Unreachable
from moaiflow._http.folder import _find_binary
from real_hub import RealHub, eventually


def kill_hub(folder) -> int:
    """Kills the hubs that were started for a test's own folder, and returns the port."""
    port = int(json.loads((folder / "hub.json").read_text())["url"].rpartition(":")[2])
    for line in subprocess.check_output(["ps", "-A", "-ww", "-o", "pid=,args="], text=True).splitlines():
        if f" serve --data {folder} --port " in line:
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(line.split()[0]), signal.SIGKILL)
    return port


def is_free(port: int) -> bool:
    with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", port)):
        return True
    return False


@pytest.fixture
def folder(tmp_path):
    path = tmp_path.resolve() / "new" / "data"
    yield path
    if (path / "hub.json").exists():
        kill_hub(path)


def test_a_new_folder_gets_a_hub_that_is_started_again_when_needed(folder, monkeypatch):
    async def increment():
        async with await AsyncHub.open(folder, patience=0) as hub:
            kill_hub(folder)
            await asyncio.gather(*(hub.swarm().join("bob").state.increment("n") for _ in range(5)))

    with impostor(lambda *_: answer(404)) as other:
        monkeypatch.setenv("MOAI_FLOW_HUB", other.url)
        with Hub.open(folder) as hub:
            hub.swarm().join("ann").state.increment("n")
            asyncio.run(increment())
            assert pickle.loads(pickle.dumps(hub)).swarm().state.value("n") == 6
        assert other.asked == []


@pytest.mark.slow
def test_processes_that_open_a_folder_at_once_share_a_hub(folder):
    program = "import moaiflow, sys; moaiflow.Hub.open(sys.argv[1]).swarm().join('ann').state.increment('n')"
    processes = [subprocess.Popen([sys.executable, "-c", program, folder]) for _ in range(4)]
    assert [process.wait(120) for process in processes] == [0] * 4
    assert Hub.open(folder).swarm().state.value("n") == 4


@pytest.mark.slow
def test_the_client_leaves_another_hub_on_the_old_port_alone(folder):
    with Hub.open(folder) as writer, Hub.open(folder) as reader, contextlib.closing(RealHub()) as other:
        other.stop()
        other.port = kill_hub(folder)
        eventually(lambda: is_free(other.port))
        other.start()
        writer.swarm().join("ann").state.increment("n")
        copy = reader.swarm().join("bob").state.copy("n", "counter")
        assert (copy.value, other.client.swarm().status()["revision"]) == (1, 0)
        kill_hub(folder)
        writer.swarm().join("ann").state.increment("n")
        eventually(lambda: copy.value == 2)


@pytest.mark.slow
def test_a_deleted_folder_is_not_created_again(folder):
    hub = Hub.open(folder, patience=0)
    kill_hub(folder)
    shutil.rmtree(folder)
    with pytest.raises(Unreachable):
        hub.swarms()
    assert not folder.exists()


def test_an_unusable_folder_is_an_error(tmp_path):
    (tmp_path / "file").touch()
    with pytest.raises(Unreachable, match=r"cannot open the hub of .*folder"):
        Hub.open(tmp_path / "file")


def test_the_binary_is_the_variable_or_else_the_wheels_or_else_on_the_path(tmp_path, monkeypatch):
    def install(name: str) -> str:
        (tmp_path / name).mkdir()
        (tmp_path / name / "moai-flow").touch(0o755)
        return str(tmp_path / name / "moai-flow")

    monkeypatch.delenv("MOAI_FLOW")
    monkeypatch.setenv("PATH", str(tmp_path / "path"))
    with pytest.raises(FileNotFoundError, match="set MOAI_FLOW"):
        _find_binary()
    assert install("path") == _find_binary()
    (tmp_path / "lib/moaiflow-1.dist-info").mkdir(parents=True)
    (tmp_path / "lib/moaiflow-1.dist-info/RECORD").write_text("../bin/moai-flow,,\n")
    monkeypatch.syspath_prepend(tmp_path / "lib")
    assert install("bin") == _find_binary()
    monkeypatch.setenv("MOAI_FLOW", str(tmp_path / "named/moai-flow"))
    with pytest.raises(FileNotFoundError, match="not an executable"):
        _find_binary()
    assert install("named") == _find_binary()
