"""What an administrator of NATS makes with the tool `nsc`: signed accounts for servers, and a file of credentials."""

import base64
import binascii
import json

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey


class Key:
    """Of an operator, an account or a user. Its text begins with O, A or U; what is secret of it with S as well."""

    def __init__(self, kind: str) -> None:
        self.kind = (ord(kind) - ord("A")) << 3
        self.key = Ed25519PrivateKey.generate()

    @staticmethod
    def text(content: bytes) -> str:
        return base64.b32encode(content + binascii.crc_hqx(content, 0).to_bytes(2, "little")).decode().rstrip("=")

    @property
    def public(self) -> str:
        return self.text(bytes([self.kind]) + self.key.public_key().public_bytes_raw())

    @property
    def secret(self) -> str:
        prefix = (ord("S") - ord("A")) << 3
        return self.text(bytes([prefix | self.kind >> 5, self.kind << 3 & 255]) + self.key.private_bytes_raw())

    def sign(self, about: "Key", kind: str, claims: dict[str, object]) -> str:
        """A token that says something of the owner of another key, or of the same."""
        said = {"jti": "1", "iat": 1_700_000_000, "iss": self.public, "sub": about.public, "name": kind}
        parts = [{"typ": "JWT", "alg": "ed25519-nkey"}, said | {"nats": claims | {"type": kind, "version": 2}}]
        text = ".".join(self.packed(json.dumps(part).encode()) for part in parts)
        return f"{text}.{self.packed(self.key.sign(text.encode()))}"

    @staticmethod
    def packed(content: bytes) -> str:
        return base64.urlsafe_b64encode(content).decode().rstrip("=")


def accounts() -> tuple[str, str]:
    """Settings of the servers, and the file of credentials of a user of their account for MoaiFlow."""
    operator, system, account, user = Key("O"), Key("A"), Key("A"), Key("U")
    settings = "$SYS.REQ.SERVER.PING.JSZ"
    limits = dict.fromkeys(("subs", "data", "payload", "imports", "exports", "conn", "leaf"), -1) | {"wildcards": True}
    stores = dict.fromkeys(("mem_storage", "disk_storage", "streams", "consumer"), -1)
    exported = {"name": "settings", "subject": settings, "type": "service", "response_type": "Stream"}
    imported = {
        "name": "settings", "subject": settings, "type": "service", "account": system.public,
        "local_subject": "moai.settings"}
    tokens = {
        system: operator.sign(system, "account", {"limits": limits, "exports": [exported]}),
        account: operator.sign(account, "account", {"limits": limits | stores, "imports": [imported]})}
    known = "\n".join(f"  {key.public}: {token}" for key, token in tokens.items())
    text = (
        f"operator: {operator.sign(operator, 'operator', {'system_account': system.public})}\n"
        f"resolver: MEMORY\nresolver_preload {{\n{known}\n}}\n")
    member = account.sign(user, "user", {"pub": {}, "sub": {}, "subs": -1, "data": -1, "payload": -1})
    return text, (
        f"-----BEGIN NATS USER JWT-----\n{member}\n------END NATS USER JWT------\n\n"
        f"-----BEGIN USER NKEY SEED-----\n{user.secret}\n------END USER NKEY SEED------\n")
