"""A minimal PostgreSQL client, of the same kind as the hub's: asyncio streams, and no decoding of JSON.

See "Frontend/Backend Protocol" in PostgreSQL's manual. The server must trust the user `bench`.
"""

import asyncio
import struct
from dataclasses import dataclass, field


def message(kind: bytes, body: bytes) -> bytes:
    return kind + struct.pack("!i", len(body) + 4) + body


@dataclass(frozen=True)
class Session:
    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter
    statements: dict[str, bytes] = field(default_factory=dict)

    @staticmethod
    async def connect(port: int) -> "Session":
        session = Session(*await asyncio.open_connection("127.0.0.1", port, limit=1 << 20))
        session.writer.write(message(b"", struct.pack("!hh", 3, 0) + b"user\0bench\0database\0postgres\0\0"))
        await session.last_row()
        return session

    async def run(self, sql: str, *arguments: bytes) -> list[bytes]:
        """Runs and commits a prepared statement in one round trip. Returns its last row, or [] if it has none."""
        parse = b""
        if sql not in self.statements:
            self.statements[sql] = b"s%d\0" % len(self.statements)
            parse = message(b"P", self.statements[sql] + sql.encode() + b"\0\0\0")
        values = b"".join(struct.pack("!i", len(value)) + value for value in arguments)
        bind = b"\0" + self.statements[sql] + struct.pack("!hh", 0, len(arguments)) + values + b"\0\0"
        self.writer.write(parse + message(b"B", bind) + message(b"E", bytes(5)) + message(b"S", b""))
        return await self.last_row()

    async def last_row(self) -> list[bytes]:
        row: list[bytes] = []
        while True:
            kind, length = struct.unpack("!ci", await self.reader.readexactly(5))
            body = await self.reader.readexactly(length - 4)
            if kind == b"Z":
                return row
            if kind == b"E":
                raise SystemExit(f"error: PostgreSQL responded with {body!r}")
            if kind == b"D":
                row, offset = [], 2
                while offset < len(body):
                    end = offset + 4 + struct.unpack_from("!I", body, offset)[0]
                    row.append(body[offset + 4 : end])
                    offset = end
