"""Starts the support desk's hub, agents and web server. They listen only on this machine."""

import argparse
import atexit
import os
import signal
import subprocess
from pathlib import Path

import uvicorn
from agents import start_agents
from backend import USERS, create_app, sign_up
from moaiflow import Hub

MOAI_FLOW = os.environ.get("MOAI_FLOW", "moai-flow")


def trust_this_application() -> None:
    subprocess.run(["openssl", "genpkey", "-algorithm", "ed25519", "-out", "issuer.key"], check=True)
    subprocess.run(["openssl", "pkey", "-in", "issuer.key", "-pubout", "-out", "issuer.pub"], check=True)
    subprocess.run([MOAI_FLOW, "token", "trust", "issuer.pub", "--audience", "desk", "--data", "data"], check=True)
    token = subprocess.check_output([MOAI_FLOW, "token", "create", "--role", "admin", "--data", "data"])
    Path("admin.token").write_bytes(token)


def start_hub(port: int, origin: str) -> str:
    options = ["--data", "data", "--host", "127.0.0.1", "--port", str(port), "--allow-origin", origin]
    hub = subprocess.Popen([MOAI_FLOW, "serve", *options], stdout=subprocess.PIPE)
    atexit.register(hub.terminate)
    if not (hub.stdout and hub.stdout.readline().startswith(b"listening")):
        raise SystemExit("error: the hub did not start")
    return f"http://127.0.0.1:{port}"


def main(folder: Path, port: int, hub_port: int) -> None:
    # SIGTERM must stop the hub too, as Ctrl-C does.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    os.umask(0o077)
    folder.mkdir(parents=True, exist_ok=True)
    os.chdir(folder)
    if not Path("admin.token").exists():
        trust_this_application()
    hub_url = start_hub(hub_port, origin=f"http://127.0.0.1:{port}")
    with Hub(hub_url, token=Path("admin.token").read_text()) as admin:
        for customer in set(USERS.values()):
            if customer not in admin.swarms():
                sign_up(admin, customer)
            start_agents(hub_url, customer)
    print(f"Open http://127.0.0.1:{port}", flush=True)
    uvicorn.run(create_app(hub_url), host="127.0.0.1", port=port, log_level="warning")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="where to keep the keys and the hub's data")
    parser.add_argument("--port", type=int, default=8000)
    parser.add_argument("--hub-port", type=int, default=8001)
    main(**vars(parser.parse_args()))
