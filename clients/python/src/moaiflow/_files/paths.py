"""Converts between the paths that a model uses and the keys of the shared state."""

from __future__ import annotations

import re
from dataclasses import dataclass

from .._records.blobs import MAX_KEY_BYTES
from .errors import InvalidPath

# The hub rejects control characters in keys, and UTF-8 cannot encode a surrogate.
_FORBIDDEN = re.compile(r"[\x00-\x1f\x7f-\x9f\ud800-\udfff]")


@dataclass(frozen=True)
class Root:
    """The folder `mount`, whose files are the keys below `prefix`. Neither ends with a slash, so "/" is mount ""."""

    prefix: str
    mount: str = ""

    def __post_init__(self) -> None:
        if not _is_normal(self.prefix):
            raise ValueError(
                f"the prefix {self.prefix!r} must be one or more names joined by slashes, such as 'files' or "
                "'users/ann', without control characters, '.' or '..'")

    def key(self, path: str) -> str:
        """The root folder's key is `prefix`. Empty names and "." are ignored, and a relative path starts at "/"."""
        if _FORBIDDEN.search(path):
            raise InvalidPath(f"The path {path!r} contains a control character. Use printable characters.")
        if _climbs(path):
            raise InvalidPath(f"The path {path} contains '..'. Give a full path within {self.mount or '/'}.")
        normal = "".join(f"/{name}" for name in path.split("/") if name not in ("", "."))
        if not f"{normal}/".startswith(f"{self.mount}/"):
            raise InvalidPath(f"The path {path} is outside {self.mount}. Give a path that starts with {self.mount}/.")
        return self.checked(self.prefix + normal.removeprefix(self.mount))

    def checked(self, key: str) -> str:
        excess = len(key.encode()) - MAX_KEY_BYTES
        if excess > 0:
            raise InvalidPath(f"The path {self.path(key)[:80]}… is {excess} bytes too long. Use a shorter path.")
        return key

    def path(self, key: str) -> str:
        return self.mount + key.removeprefix(self.prefix) or "/"

    def has_path(self, key: str) -> bool:
        """Another program can write a key such as `PREFIX//a`, which no path leads to."""
        return _is_normal(key)

    def folders(self, key: str) -> list[str]:
        """The keys of the folders between the root and a file."""
        return [key[:index] for index in range(len(self.prefix) + 1, len(key)) if key[index] == "/"]


def _climbs(path: str) -> bool:
    # A program that copies these files to Windows would treat a backslash as a separator.
    return ".." in re.split(r"[/\\]", path)


def _is_normal(key: str) -> bool:
    return not (_FORBIDDEN.search(key) or _climbs(key) or {"", "."} & set(key.split("/")))
