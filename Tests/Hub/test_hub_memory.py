"""A hub's memory limit, and the quota of its swarms (§9.22)."""

import contextlib
import http.client
import os
import re
import select
import socket
import subprocess
import sys
from pathlib import Path

import memory_storm
import pytest
import stalled_collections
from moaiflow import EditRejected, Hub, HubError
from real_hub import RealHub, eventually


@contextlib.contextmanager
def serving(*options):
    with contextlib.closing(RealHub(*options)) as hub, contextlib.closing(Hub(hub.url, patience=0)) as client:
        yield hub, client


def fill(add, refusal=(409, "over_quota"), attempts=200):
    """Calls a function until the hub refuses it. Returns the number of accepted calls, and the reason."""
    for number in range(attempts):
        try:
            add(number)
        except HubError as error:
            assert (error.status, error.code) == refusal
            return number, str(error)
    pytest.fail("the hub refused nothing")


@pytest.mark.parametrize("add", [
    lambda ann, n, text: ann.state.set(f"k{n}", text),
    lambda ann, n, text: ann.state.put("map", f"k{n}", text),
    lambda ann, n, text: ann.state.merge(f"k{n}", {"text": text}),
    lambda ann, n, text: ann.memory.store("notes", f"k{n}", text),
    lambda ann, n, text: ann.add_task(text),
], ids=["set", "put", "merge", "memory", "task"])
def test_a_quota_counts_each_kind_of_data_across_a_crash(add):
    with serving("--swarm-quota", "100kB") as (hub, client):
        ann = client.swarm().join("ann")
        count, reason = fill(lambda n: add(ann, n, "x" * 10_000))
        assert count == 9 and "--swarm-quota" in reason
        hub.kill()
        hub.start()
        assert fill(lambda n: add(ann, 100 + n, "x" * 10_000))[0] == 0
        client.create_swarm("other")
        add(client.swarm("other").join("ann"), 0, "x" * 10_000)


def test_a_full_swarm_finishes_its_work_and_keeps_typing_for_later():
    with serving("--swarm-quota", "100kB") as (_, client):
        ann = client.swarm().join("ann")
        ann.add_task("work")
        ann.state.set("large", "x" * 90_000)
        with ann.state.copy("doc", initial={"text": ""}) as copy:
            fill(lambda n: ann.state.set(f"k{n}", "x" * 100))
            ann.register()
            (lease,) = ann.claim()
            ann.renew(lease.token)
            ann.complete(lease.token, "done")
            ann.state.set("large", "y" * 90_000)
            edit = copy.append_text("/text", "typed " * 100)
            eventually(lambda: "--swarm-quota" in str(copy.status.error))
            ann.state.delete("large")
            edit.wait(30)
        assert ann.state.value("doc") == {"text": "typed " * 100}


def test_results_count_against_new_work_but_are_never_refused():
    with serving("--swarm-quota", "100kB") as (_, client):
        ann = client.swarm().join("ann")
        for _ in range(5):
            ann.add_task("work")
        for lease in ann.claim(4):
            ann.complete(lease.token, "x" * 60_000)
        assert fill(lambda n: ann.add_task("more"))[0] == 0
        assert fill(lambda n: ann.claim(), (503, "over_limit"))[0] == 0
        ann.prune("2100-01-01T00:00:00Z")
        assert len(ann.claim()) == 1


def test_volatile_entries_have_an_allowance_of_their_own():
    with serving("--swarm-quota", "100kB") as (hub, client):
        ann = client.swarm().join("ann")
        with pytest.raises(HubError, match="full"):
            for number in range(20):
                ann.memory.store("notes", f"k{number}", "x" * 10_000, persistent=False)
        assert 80_000 < hub.metric('moai_flow_volatile_bytes{swarm="default"}') <= 100_000
        ann.state.set("durable", "x" * 90_000)


@pytest.mark.skipif(sys.platform != "linux", reason="SKIPPED: --max-memory needs Linux")
def test_stalled_readers_give_way_to_one_that_reads():
    with serving("--max-memory", "256MB") as (hub, client), contextlib.ExitStack() as stack:
        state = client.swarm().join("ann").state
        state.set("report", "x" * 7_000_000)
        for _ in range(8):
            reader = stack.enter_context(socket.socket())
            reader.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            reader.connect(("127.0.0.1", hub.port))
            reader.sendall(
                b"GET /v1/swarms/default/changes HTTP/1.1\r\nHost: 127.0.0.1\r\nAccept: text/event-stream\r\n\r\n")
        eventually(lambda: hub.metric("moai_flow_memory_reserved_bytes") > 20_000_000)
        # On a busy machine, dropping the readers in turn can take longer than a request may wait for memory (20 s).
        with contextlib.closing(hub.client) as patient:
            assert len(patient.swarm().state.value("report")) == 7_000_000
        assert hub.metric("moai_flow_memory_reserved_bytes") < 256_000_000 / 3
        stack.close()
        eventually(lambda: hub.metric("moai_flow_memory_reserved_bytes") == 0)


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="SKIPPED: it needs /proc")
def test_stalled_streams_together_are_bounded_without_options():
    growth = stalled_collections.run(os.environ["MOAI_FLOW"], streams=40, collections=10)
    assert growth <= memory_storm.MOST_STALLED_GROWTH_MB


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="SKIPPED: it needs prlimit and /proc")
def test_a_storm_with_more_data_than_memory_never_crashes_the_hub():
    assert "small writes" in memory_storm.run(os.environ["MOAI_FLOW"], memory=256, cap=400, times=2, history=10)


def test_a_copy_can_undo_a_paste_that_waits_for_room():
    with serving("--swarm-quota", "200kB") as (_, client):
        client.swarm().set_policy({"pattern": "doc", "merge": {"/text": "text"}})
        ann = client.swarm().join("ann")
        with ann.state.copy("doc", initial={"text": "", "old": "x" * 150_000}) as copy:
            with pytest.raises(EditRejected, match="quota"):
                copy.append_text("/text", "never fits" * 30_000)
                copy.flush()
            copy.replace_text("/text", 0, 0, "y" * 100_000)
            eventually(lambda: copy.status.error)
            copy.replace_text("/text", 0, 100_000, "")
            copy.append_text("/text", "!").wait(30)
            assert copy.status.error is None
            assert copy.value == ann.state.value("doc") == {"text": "!", "old": "x" * 150_000}


def test_removing_another_field_makes_room_for_waiting_text():
    with serving("--swarm-quota", "200kB") as (_, client):
        ann = client.swarm().join("ann")
        bob = client.swarm().join("bob")
        with ann.state.copy("doc", initial={"text": "", "old": "x" * 150_000, "status": "open"}) as copy:
            copy.append_text("/text", "y" * 100_000)
            eventually(lambda: copy.status.error)
            with bob.state.copy("doc") as other, other.edit() as draft:
                draft.value["status"] = "done"
            eventually(lambda: copy.value["status"] == "done")
            with copy.edit() as draft:
                del draft.value["old"]
            copy.append_text("/text", "!").wait(30)
            assert copy.value == ann.state.value("doc") == {"text": "y" * 100_000 + "!", "status": "done"}


@pytest.mark.skipif(sys.platform != "linux", reason="SKIPPED: --max-memory needs Linux")
def test_a_refused_upload_is_read_to_its_end_before_the_connection_closes():
    with serving("--max-memory", "256MB") as (hub, _), contextlib.ExitStack() as stack:
        uploads = [http.client.HTTPConnection("127.0.0.1", hub.port, timeout=60) for _ in range(3)]
        size = 20_000_000
        headers = {"Connection": "close", "Content-Type": "application/json", "Content-Length": str(size)}
        for upload in uploads:
            stack.callback(upload.close)
            upload.request("PUT", "/v1/swarms/default/state/large", b"x" * (size - 1), headers)
        assert not select.select([upload.sock for upload in uploads], [], [], 0)[0]
        for upload in uploads:
            upload.send(b"x")
        assert any(b"too many large requests" in upload.getresponse().read() for upload in uploads)
        other = stack.enter_context(contextlib.closing(http.client.HTTPConnection("127.0.0.1", hub.port, timeout=60)))
        other.request("PUT", "/no-such-path", b"x" * size, headers)
        assert other.getresponse().status == 404


def test_a_quota_counts_small_keys_and_no_ended_questions():
    with serving("--swarm-quota", "10kB") as (hub, client):
        ann = client.swarm().join("ann")
        for _ in range(15):
            ann.withdraw_question(ann.ask_person("x" * 900)["id"])
        assert fill(lambda n: ann.state.set(f"k{n}", n))[0] > 100
        assert 9_500 < hub.metric('moai_flow_swarm_bytes{swarm="default"}') < 10_400


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="SKIPPED: it needs prlimit and /proc")
def test_a_limited_hub_refuses_only_when_no_swarm_can_close():
    text = "x" * 2_000_000
    with serving("--max-memory", "256MB") as (hub, client):
        def add(number):
            client.create_swarm(f"s{number}")
            ann = client.swarm(f"s{number}").join("ann")
            ann.register(heartbeat_interval_ms=600_000)
            ann.state.set("text", text)
            return ann

        count, reason = fill(add, (503, "over_limit"))
        assert count > 5 and "--max-memory" in reason
        for number in range(count):
            client.swarm(f"s{number}").join("ann").unregister()
        for number in range(count, 2 * count):
            add(number).unregister()
        assert all(client.swarm(f"s{number}").state.value("text") == text for number in range(2 * count))
        peak = re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{hub.process.pid}/status").read_text())
        assert int(peak[1]) * 1024 < 256_000_000


@pytest.mark.skipif(sys.platform != "linux", reason="SKIPPED: it needs RLIMIT_DATA")
def test_the_systems_limit_admits_a_long_text_and_refuses_a_costly_list(tmp_path):
    command = ["prlimit", f"--data={256 << 20}", os.environ["MOAI_FLOW"], "serve", "--data", tmp_path, "--port", "0"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as hub:
        try:
            with Hub(hub.stdout.readline().split()[-1], patience=0, timeout=120) as client:
                state = client.swarm().join("ann").state
                with pytest.raises(HubError, match="memory") as refusal:
                    state.set("pairs", [[1, 2]] * 1_700_000)
                assert (refusal.value.status, refusal.value.code) == (413, "too_large")
                assert state.set("text", "x" * 8_000_000).revision > 0
        finally:
            hub.terminate()


@pytest.mark.parametrize("size", ["lots", "0", "1e9", "5TBs", "9" * 30, ""])
def test_a_bad_size_is_refused(size, tmp_path):
    command = [os.environ["MOAI_FLOW"], "serve", "--data", tmp_path, "--port", "0", "--max-memory", size]
    result = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert result.returncode == 2 and "such as 512MB" in result.stderr
