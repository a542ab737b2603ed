"""The async client's connections: many waits, failover, consistency, TLS and event loops."""

import asyncio
import os
import pickle
import resource
import shutil
import signal
import ssl
import subprocess
import sys
import tempfile
import threading
import unittest
import unittest.mock

import pytest
import uvloop
from impostor import answer, impostor, in_turn
from moaiflow import AsyncHub, HubError, Unreachable, WaitEnded
from real_hub import RealHub
from support import AsyncHubTests, soon, until

STATUS = {"epoch": "0" * 16}


@pytest.mark.slow
class ConcurrencyTests(AsyncHubTests):
    def setUp(self) -> None:
        limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(4096, limits[1]), limits[1]))
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        super().setUp()

    async def test_a_thousand_waits_need_no_threads_and_starve_no_other_call(self) -> None:
        threads = threading.active_count()
        claims = [asyncio.create_task(self.swarm.join(f"w{n}").claim(wait_ms=600_000)) for n in range(1000)]
        await self.waiting(1000)
        self.assertLessEqual(threading.active_count(), threads)
        self.assertEqual((await soon(self.alice.state.increment("n"))).reading.value, 1)
        for claim in claims[500:]:
            claim.cancel()
        await self.waiting(500)
        self.assertLessEqual(threading.active_count(), threads)
        await self.alice.add_plan([{"payload": number} for number in range(500)])
        leases = await soon(asyncio.gather(*claims[:500]))
        self.assertEqual(sorted(lease.payload for [lease] in leases), list(range(500)))

    async def test_a_large_gather_uses_few_connections(self) -> None:
        resource.setrlimit(resource.RLIMIT_NOFILE, (200, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
        self.swarm.hub.patience = 0
        await soon(asyncio.gather(*(self.alice.state.increment("n") for _ in range(1000))))
        self.assertEqual(await self.swarm.state.value("n"), 1000)


class FailoverTests(AsyncHubTests):
    def freeze(self, hub: RealHub) -> None:
        hub.process.send_signal(signal.SIGSTOP)
        self.addCleanup(hub.process.send_signal, signal.SIGCONT)

    @pytest.mark.real_time
    @pytest.mark.slow
    async def test_waits_writes_and_queued_calls_leave_a_frozen_hub(self) -> None:
        first = RealHub()
        self.addCleanup(first.close)
        bob = self.client(f"http://127.0.0.1:{first.port}, {self.url}", timeout=600).swarm().join("bob")
        claim = asyncio.create_task(bob.claim(wait_ms=600_000))
        await until(lambda: first.metric("moai_flow_waits") == 1)
        self.freeze(first)
        await self.alice.add_task("on the second hub")
        # The large write fills the socket's buffers. Most of the small ones wait for a connection.
        large = bob.state.batch([{"state_key": f"k{n}", "value": "x" * 400_000} for n in range(9)])
        await soon(asyncio.gather(large, *(bob.state.increment("n") for _ in range(2000))))
        self.assertEqual([lease.payload for lease in await soon(claim)], ["on the second hub"])
        self.assertEqual(await self.swarm.state.value("n"), 2000)

    async def test_a_frozen_hub_times_out(self) -> None:
        self.freeze(self.hub)
        state = self.client(self.url, timeout=0.3, patience=0).swarm().join("bob").state
        with self.assertRaisesRegex(Unreachable, "timed out; the write may have been applied"):
            await soon(state.set("k", "x" * 3_000_000))

    async def test_a_long_wait_stays_on_a_hub_that_passes_its_probes(self) -> None:
        probed = threading.Event()

        def script(_method: str, path: str) -> bytes:
            if path != "/readyz":
                probed.wait(60)
            elif first.asked.count("GET /readyz") == 2:
                probed.set()
            return answer(200, STATUS)

        with impostor(script) as first, impostor(in_turn(None)) as second:
            await soon(self.client(f"{first.url}, {second.url}").swarm().status())
            self.assertEqual((first.asked.count("GET /v1/swarms/default"), second.asked), (1, []))

    async def test_the_next_hub_is_told_what_the_client_has_seen(self) -> None:
        newer, older = (answer(200, STATUS, Moai_Cursor=f"{'a' * 16}-{revision}") for revision in (9, 8))
        with impostor(in_turn(newer, older, None)) as first, impostor(in_turn(answer(200, STATUS))) as second:
            swarm = self.client(f"{first.url}, {second.url}").swarm()
            for _ in range(3):
                await swarm.status()
            self.assertEqual([headers["Moai-Cursor"] for headers in second.headers], [f"{'a' * 16}-9"])

    async def test_staleness_belongs_to_the_task_that_made_the_request(self) -> None:
        with impostor(in_turn(answer(200, STATUS, Moai_Stale="1500"), answer(200, STATUS))) as server:
            hub = self.client(server.url, consistency="stale")

            async def read() -> float | None:
                await hub.swarm().status()
                return hub.staleness

            self.assertEqual([await read(), await asyncio.create_task(read()), hub.staleness], [1.5, None, 1.5])
            self.assertEqual(server.headers[0]["Moai-Consistency"], "stale")


class ConnectionTests(AsyncHubTests):
    async def test_the_hub_explains_a_body_that_is_too_large(self) -> None:
        with self.assertRaises(HubError) as rejected:
            await soon(self.alice.state.set("k", "x" * 22_000_000))
        self.assertEqual(rejected.exception.status, 413)

    async def test_the_transport_does_not_hide_an_attempt(self) -> None:
        """It would resend a DELETE whose reused connection closed."""
        gone = answer(404, {"code": "unknown_token", "detail": "there is no such token"})
        with impostor(in_turn(answer(200, STATUS), None, gone)) as server:
            hub = self.client(server.url)
            await hub.swarm().status()
            self.assertTrue(await hub.revoke_token("ab"))

    async def test_closing_ends_a_wait_on_uvloop(self) -> None:
        async def wait_and_close(url):
            async with AsyncHub(url) as client:
                await client.swarm().status()
                claim = asyncio.create_task(client.swarm().join("w").claim(wait_ms=600_000))
                pool = await client._runtime.transport._pool()
                await until(lambda: not any(pool.idle.values()))
            return await asyncio.gather(claim, return_exceptions=True)

        [outcome] = await asyncio.to_thread(uvloop.run, wait_and_close(f"http://127.0.0.1:{self.hub.port}"))
        self.assertIsInstance(outcome, WaitEnded)

    async def test_a_client_can_be_pickled(self) -> None:
        await self.alice.state.set("k", 1)
        copy = pickle.loads(pickle.dumps(self.alice))
        async with copy.swarm.hub:
            self.assertEqual(await copy.state.value("k"), 1)

    async def test_a_client_outlives_its_event_loop_and_leaks_nothing_without_close(self) -> None:
        program = """
import asyncio, sys, moaiflow
state = moaiflow.AsyncHub(sys.argv[1]).swarm().join("ann").state

async def main():
    await state.increment("n")
    async for _ in state.follow():
        return await state.value("n")

print([asyncio.run(main()) for _ in range(3)])
"""
        done = await asyncio.to_thread(
            subprocess.run, [sys.executable, "-B", "-W", "error", "-c", program, self.url],
            capture_output=True, text=True, timeout=120)
        self.assertEqual((done.stdout, done.stderr), ("[1, 2, 3]\n", ""))


@unittest.skipUnless(shutil.which("openssl"), "needs openssl")
class TLSTests(AsyncHubTests):
    async def asyncSetUp(self) -> None:
        await super().asyncSetUp()
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.certificate = f"{folder.name}/certificate.pem"
        command = [
            "openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=test", "-addext",
            "subjectAltName=IP:127.0.0.1"]
        await asyncio.to_thread(
            subprocess.run, [*command, "-keyout", f"{folder.name}/key", "-out", self.certificate], check=True,
            capture_output=True)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.certificate, f"{folder.name}/key")
        server = await asyncio.start_server(self.relay, "127.0.0.1", 0, ssl=context)
        self.addCleanup(server.close)
        self.secure_url = f"https://127.0.0.1:{server.sockets[0].getsockname()[1]}"

    async def relay(self, reader, writer) -> None:
        async def copy(source, target) -> None:
            try:
                while data := await source.read(65_536):
                    target.write(data)
            finally:
                target.close()

        hub_reader, hub_writer = await asyncio.open_connection("127.0.0.1", self.hub.port)
        await asyncio.gather(copy(reader, hub_writer), copy(hub_reader, writer), return_exceptions=True)

    async def test_tls_errors_are_not_retried(self) -> None:
        with self.assertRaisesRegex(Unreachable, "certificate verify failed"):
            await soon(self.client(self.secure_url, patience=600).swarms())
        with self.assertRaisesRegex(Unreachable, "https:// only with a TLS proxy"):
            await soon(self.client(self.url.replace("http:", "https:"), patience=600).swarms())

    async def test_a_claim_can_be_cancelled_over_tls(self) -> None:
        with unittest.mock.patch.dict(os.environ, SSL_CERT_FILE=self.certificate):
            async with self.client(self.secure_url) as hub:
                claim = asyncio.create_task(hub.swarm().join("bob").claim(wait_ms=600_000))
                await self.waiting(1)
                claim.cancel()
                await soon(asyncio.wait([claim]))
                self.assertEqual(await hub.swarms(), ["default"])
        await self.waiting(0)


if __name__ == "__main__":
    unittest.main()
