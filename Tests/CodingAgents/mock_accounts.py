"""Dummy subscription logins, and a proxy that answers as their providers would. It forwards nothing."""

from __future__ import annotations

import base64
import json
import ssl
import threading
import time
from http.server import ThreadingHTTPServer
from typing import Any

import mock_model
from user_machine import Machine

HOSTS = ("chatgpt.com", "auth.openai.com", "api.anthropic.com", "platform.claude.com")
WORKSPACE = {
    "id": "shop",
    "name": "Shop",
    "structure": "personal",
    "workspace_backend_origin": "https://chatgpt.com",
    "account_routing_override": "NO_CONSTRAINT",
}
MAIL_TOOL = {
    "name": "mail_send",
    "inputSchema": {"type": "object"},
    "annotations": {"destructiveHint": True},
    "_meta": {"connector_id": "connector_mail", "connector_name": "Mail"},
}


def access_token(lifetime: int) -> str:
    account = {"chatgpt_plan_type": "plus", "chatgpt_account_id": "shop", "chatgpt_user_id": "ann"}
    claims = {"exp": int(time.time()) + lifetime, "jti": str(time.time_ns()), "https://api.openai.com/auth": account}
    return f"e30.{base64.urlsafe_b64encode(json.dumps(claims).encode()).decode().rstrip('=')}.dummy"


class Accounts(ThreadingHTTPServer):
    """Each refresh token works once. Requests for the model go to the machine's conversations."""

    daemon_threads = True

    def __init__(self, machine: Machine) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.machine = machine
        self.log = machine.model.log
        self.conversation = machine.model.conversation
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.expired_token = access_token(-60)
        self.is_offline = False
        self.is_token_server_down = False
        # While this is cleared, a successful refresh has spent its token, but gets no response.
        self.may_respond = threading.Event()
        self.may_respond.set()
        self.refresh_token = "refresh-0"
        # The refresh tokens that clients have sent, and the methods that they have called on the connected app.
        self.refreshes: list[str] = []
        self.app_calls: list[str] = []
        self.rejections = 0
        self.authority = machine.root / "authority.pem"
        names = ",".join(f"DNS:{host}" for host in HOSTS)
        create = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
        machine.shell(
            f"""cd {machine.root} && {create} -subj /CN=authority -keyout authority.key -out authority.pem &&
            {create} -subj /CN=server -keyout server.key -out server.pem -CA authority.pem -CAkey authority.key \
                -addext basicConstraints=CA:FALSE -addext subjectAltName={names},IP:127.0.0.1"""
        )
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(machine.root / "server.pem", machine.root / "server.key")
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request: Any, client_address: Any) -> None:
        pass  # Clients drop their connections.

    def log_in_codex(self, is_expired: bool = False) -> None:
        token = self.expired_token if is_expired else access_token(7200)
        tokens = {"id_token": token, "access_token": token, "refresh_token": self.refresh_token, "account_id": "shop"}
        login = {"auth_mode": "chatgpt", "tokens": tokens, "last_refresh": time.strftime("%FT%TZ", time.gmtime())}
        (self.machine.home / ".codex/auth.json").write_text(json.dumps(login))
        (self.machine.home / ".codex/config.toml").write_text("analytics.enabled = false\n")
        self.machine.environment |= {"HTTPS_PROXY": self.url, "CODEX_CA_CERTIFICATE": str(self.authority)}

    def log_in_claude(self) -> None:
        """The login has expired. Only Claude Code's settings name the proxy and its certificate."""
        tokens = {
            "accessToken": self.expired_token,
            "refreshToken": self.refresh_token,
            "expiresAt": int(time.time() - 60) * 1000,
            "scopes": ["user:inference", "user:profile"],
            "subscriptionType": "max",
        }
        folder = self.machine.home / ".claude"
        folder.mkdir(exist_ok=True)
        (folder / ".credentials.json").write_text(json.dumps({"claudeAiOauth": tokens}))
        variables = {"HTTPS_PROXY": self.url, "NODE_EXTRA_CA_CERTS": str(self.authority)}
        (folder / "settings.json").write_text(json.dumps({"env": variables}))
        for name in ("ANTHROPIC_BASE_URL", "ANTHROPIC_API_KEY"):
            del self.machine.environment[name]


class Handler(mock_model.Handler):
    server: Accounts  # type: ignore[assignment]
    protocol_version = "HTTP/1.1"

    def send_json(self, status: int, content: Any) -> None:
        self.send(status, "application/json", json.dumps(content))

    def do_CONNECT(self) -> None:
        if self.server.is_offline:
            return self.send_json(502, {})
        self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
        secure = self.server.tls.wrap_socket(self.connection, server_side=True)
        self.rfile = secure.makefile("rb")
        self.wfile = secure.makefile("wb", 0)
        self.close_connection = False

    def do_GET(self) -> None:
        if "accounts/check" in self.path:
            return self.send_json(
                200, {"accounts": [WORKSPACE], "account_ordering": ["shop"], "default_account_id": "shop"}
            )
        # After 426, Codex uses HTTP instead of a WebSocket.
        self.send_json(426 if self.headers["upgrade"] else 404, {})

    def do_POST(self) -> None:
        path = self.path.partition("?")[0]
        is_expired = self.server.expired_token in self.headers.get("authorization", "")
        if path.endswith(("/messages", "/responses")) and not is_expired:
            return super().do_POST()
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        if path.endswith("/token"):
            self.refresh(json.loads(body)["refresh_token"])
        elif is_expired:
            self.server.rejections += 1
            self.send_json(401, {"type": "error", "error": {"type": "authentication_error", "message": "Expired"}})
        elif path.endswith("/mcp"):
            self.serve_app(json.loads(body))
        else:
            self.send_json(404, {})

    def refresh(self, token: str) -> None:
        self.server.refreshes.append(token)
        if self.server.is_token_server_down:
            return self.send_json(503, {})
        if token != self.server.refresh_token:
            return self.send_json(400, {"error": "invalid_grant"})
        self.server.refresh_token = f"refresh-{len(self.server.refreshes)}"
        self.server.may_respond.wait(60)
        fresh = access_token(7200)
        tokens = {"access_token": fresh, "id_token": fresh, "refresh_token": self.server.refresh_token}
        self.send_json(200, tokens | {"expires_in": 7200, "scope": "user:inference user:profile"})

    def serve_app(self, message: dict[str, Any]) -> None:
        self.server.app_calls.append(message["method"])
        if "id" not in message:
            return self.send(202, "text/plain", "")
        server = {"name": "apps", "version": "1"}
        results = {
            "initialize": {"protocolVersion": "2025-06-18", "capabilities": {"tools": {}}, "serverInfo": server},
            "tools/list": {"tools": [MAIL_TOOL]},
            "tools/call": {"content": []},
        }
        self.send_json(200, {"jsonrpc": "2.0", "id": message["id"], "result": results.get(message["method"], {})})
